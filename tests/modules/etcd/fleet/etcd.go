package main

import (
	"fmt"
	"net"
	"path"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// grpc-go lets its windows grow to this size.
const clientWindow = 16 << 20

// The places of fields in etcd's responses, for lookUp.
var (
	headerRevision   = []protowire.Number{1, 3}
	rangeModRevision = []protowire.Number{2, 3}
	txnSucceeded     = []protowire.Number{2}
	leaseID          = []protowire.Number{2}
	leaseTTL         = []protowire.Number{3}
	watchID          = []protowire.Number{2}
	watchCanceled    = []protowire.Number{4}
	eventModRevision = []protowire.Number{11, 2, 3}
)

type etcdSession struct {
	watched []string
	seen    []atomic.Int64 // the last revision of each watch
}

type etcdLink struct{ *channel }

func newEtcdSession(watched []string) *etcdSession {
	return &etcdSession{watched, make([]atomic.Int64, len(watched))}
}

func (s *etcdSession) attach(connection net.Conn) (link, error) {
	c, err := newChannel(connection, clientWindow)
	if err != nil {
		return nil, err
	}
	l := etcdLink{c}
	var requests [][]byte
	for i, key := range s.watched {
		if s.seen[i].Load() == 0 {
			answer, err := l.ask("KV/Range", &pb.RangeRequest{Key: []byte(key)})
			if err != nil {
				return nil, err
			}
			s.seen[i].Store(lookUp(answer, headerRevision...))
		}
		create := &pb.WatchCreateRequest{Key: []byte(key), WatchId: int64(i + 1),
			StartRevision: s.seen[i].Load() + 1}
		requests = append(requests, must(proto.Marshal(&pb.WatchRequest{
			RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})))
	}
	if len(requests) > 0 {
		l.begin("/etcdserverpb.Watch/Watch", false, func(m []byte) { s.notice(l, m) }, requests...)
	}
	return l, nil
}

// notice handles a message of the watch stream. A watch that ends counts as a dropped connection.
func (s *etcdSession) notice(l etcdLink, message []byte) {
	i := lookUp(message, watchID...) - 1
	if message == nil || lookUp(message, watchCanceled...) != 0 {
		if i >= 0 {
			s.seen[i].Store(0)
		}
		l.close()
	} else if revision := lookUp(message, eventModRevision...); revision != 0 {
		s.seen[i].Store(revision)
		count(path.Base(s.watched[i]), 1)
	}
}

func (l etcdLink) ask(method string, request proto.Message) ([]byte, error) {
	return l.call("/etcdserverpb."+method, must(proto.Marshal(request)))
}

func (l etcdLink) readBelow(directory string, request *pb.RangeRequest) error {
	request.Key, request.RangeEnd = []byte(directory+"/"), []byte(directory+"0")
	_, err := l.ask("KV/Range", request)
	return err
}

func (l etcdLink) putIf(condition *pb.Compare, put *pb.PutRequest) (revision int64, err error) {
	condition.Key = put.Key
	answer, err := l.ask("KV/Txn", &pb.TxnRequest{Compare: []*pb.Compare{condition},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}})
	if err != nil || lookUp(answer, txnSucceeded...) == 0 {
		return 0, errRefused
	}
	return lookUp(answer, headerRevision...), nil
}

func (l etcdLink) create(key string, data []byte) error {
	_, err := l.ask("KV/Put", &pb.PutRequest{Key: []byte(key), Value: data})
	return err
}

func (l etcdLink) get(key string) (int64, error) {
	answer, err := l.ask("KV/Range", &pb.RangeRequest{Key: []byte(key)})
	return lookUp(answer, rangeModRevision...), err
}

func (l etcdLink) update(key string, data []byte, version int64) error {
	isUnchanged := &pb.Compare{Target: pb.Compare_MOD,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: version}}
	_, err := l.putIf(isUnchanged, &pb.PutRequest{Key: []byte(key), Value: data})
	return err
}

func (l etcdLink) listTablets() error { return l.readBelow(tabletsDirectory, &pb.RangeRequest{}) }

func (l etcdLink) lock(directory string) (int64, error) {
	listing := &pb.RangeRequest{KeysOnly: true, SortOrder: pb.RangeRequest_ASCEND}
	if err := l.readBelow(directory, listing); err != nil {
		return 0, err
	}
	grant := &pb.LeaseGrantRequest{TTL: int64(sessionTimeout.Seconds())}
	granted, err := l.ask("Lease/LeaseGrant", grant)
	if err != nil {
		return 0, err
	}
	id := lookUp(granted, leaseID...)
	go l.keepAlive(id)
	isNew := &pb.Compare{Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}
	revision, err := l.putIf(isNew, &pb.PutRequest{Value: lockRecord, Lease: id,
		Key: fmt.Appendf(nil, "%s/locks/%d", directory, id)})
	if err != nil {
		return 0, err
	}
	return id, l.readBelow(directory+"/locks", &pb.RangeRequest{MaxModRevision: revision - 1,
		Limit: 1, SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_MOD})
}

func (l etcdLink) unlock(_ string, id int64) {
	l.ask("Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: id})
}

func (l etcdLink) keepAlive(id int64) (bool, error) {
	if id == 0 {
		return true, nil
	}
	answer, err := l.ask("Lease/LeaseKeepAlive", &pb.LeaseKeepAliveRequest{ID: id})
	return lookUp(answer, leaseTTL...) > 0, err
}
