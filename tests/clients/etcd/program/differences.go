package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// The same random requests go to topod and to etcd, and every answer is compared. Where they differ
// on purpose:
//
//   - revisions: etcd counts its changes, topod has zxids. Here they are the number of the request
//     that made them;
//   - with keys_only, etcd 3.7 omits the leases, while topod and earlier releases show them;
//   - asked for a limit and to sort by something else than the key, without an order, etcd cuts
//     before it sorts: such requests are not made here;
//   - a lock key cannot change its lease, so each one is always put with the same lease.
const (
	steps = 3000
	seed  = 20
)

var (
	directories = []string{"/d", "/d/a", "/e", "d", "/d/"}
	files       = []string{"/d/a/x", "/d/a/y", "/d/a-b", "/d/b", "/e/long-name", "/e/ä",
		"d/a", "d-a", "/d//", "/d/../x", "/", "/zookeeper/x", "/%%e", "\xff\x00/\n",
		"/d/locks/3", "/d/locks/1a", "/d/locks/26", "d/locks/26", "d/locks/38",
		"/e/elections/n/locks/1a", "/e/elections/n/locks/26"}
	keys = append(append([]string{}, directories...), files...)

	// The first lease is spelled alike in both bases. The name "26" fits each of the other two.
	leases     = []clientv3.LeaseID{3, 0x1a, 0x26}
	lockLeases = map[string]clientv3.LeaseID{
		"/d/locks/3": 3, "/d/locks/1a": 0x1a, "/d/locks/26": 0x1a,
		"d/locks/26": 0x26, "d/locks/38": 0x26,
		"/e/elections/n/locks/1a": 0x1a, "/e/elections/n/locks/26": 0x1a,
	}
)

// side is one of the two servers, with the requests that made its revisions.
type side struct {
	client *clientv3.Client
	steps  map[int64]int
	made   []int64 // the revision after each request

	omitsLeases bool // in the text of a range with keys_only
}

func newSide(endpoints string) *side {
	return &side{client: connect(endpoints), steps: map[int64]int{}}
}

// isCurrent tells etcd 3.7 or later from Debian's etcd.
func (s *side) isCurrent() bool {
	status, err := s.client.Status(soon(), s.client.Endpoints()[0])
	tap.Must(err, "the status")
	var major, minor int
	_, err = fmt.Sscanf(status.Version, "%d.%d", &major, &minor)
	tap.Must(err, "the version")
	return major > 3 || minor >= 7
}

// revisionAt is 0 for a request that has not been made.
func (s *side) revisionAt(step int) int64 {
	if step < 0 || step >= len(s.made) {
		return 0
	}
	return s.made[step]
}

func (s *side) name(revision int64) string {
	if step, ok := s.steps[revision]; ok {
		return fmt.Sprint(step)
	}
	return "?"
}

func (s *side) file(request clientv3.Op, file *clientv3.GetResponse) string {
	text := fmt.Sprintf("at %s count %d more %v:", s.name(file.Header.Revision), file.Count, file.More)
	for _, kv := range file.Kvs {
		if s.omitsLeases && request.IsKeysOnly() {
			kv.Lease = 0
		}
		text += " " + s.pair(kv)
	}
	return text
}

func (s *side) pair(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%q=%q mod %s made %s lease %d version %d", kv.Key, kv.Value, s.name(kv.ModRevision),
		s.name(kv.CreateRevision), kv.Lease, kv.Version)
}

func (s *side) event(event *mvccpb.Event) string {
	text := fmt.Sprintf("%s %s", event.Type, s.pair(event.Kv))
	if event.PrevKv != nil {
		text += " after " + s.pair(event.PrevKv)
	}
	return text
}

func isDirectory(key string) bool {
	for _, directory := range directories {
		if key == directory {
			return true
		}
	}
	return false
}

func (s *side) putText(answer *pb.PutResponse) string {
	text := "put at " + s.name(answer.Header.GetRevision())
	if answer.PrevKv != nil {
		text += " over " + s.pair(answer.PrevKv)
	}
	return text
}

func (s *side) deletionText(answer *pb.DeleteRangeResponse) string {
	text := fmt.Sprintf("deleted %d at %s", answer.Deleted, s.name(answer.Header.GetRevision()))
	for _, before := range answer.PrevKvs {
		text += " " + s.pair(before)
	}
	return text
}

func (s *side) text(request clientv3.Op, answer clientv3.OpResponse) string {
	switch {
	case answer.Get() != nil:
		return s.file(request, answer.Get())
	case answer.Put() != nil:
		return s.putText((*pb.PutResponse)(answer.Put()))
	case answer.Del() != nil:
		return s.deletionText((*pb.DeleteRangeResponse)(answer.Del()))
	}
	return s.txnText(request, answer.Txn()) + "; at " + s.name(answer.Txn().Header.Revision)
}

func (s *side) txnText(request clientv3.Op, answer *clientv3.TxnResponse) string {
	text := fmt.Sprintf("txn %v", answer.Succeeded)
	_, done, otherwise := request.Txn()
	if !answer.Succeeded {
		done = otherwise
	}
	for i, part := range answer.Responses {
		switch {
		case part.GetResponseRange() != nil:
			text += "; " + s.file(done[i], (*clientv3.GetResponse)(part.GetResponseRange()))
		case part.GetResponsePut() != nil:
			text += "; " + s.putText(part.GetResponsePut())
		case part.GetResponseDeleteRange() != nil:
			text += "; " + s.deletionText(part.GetResponseDeleteRange())
		case part.GetResponseTxn() != nil:
			text += "; (" + s.txnText(done[i], (*clientv3.TxnResponse)(part.GetResponseTxn())) + ")"
		}
	}
	return text
}

// note names the revision that there is now after this request, if it is a new one.
func (s *side) note(step int) {
	answer, err := s.client.Get(soon(), "/")
	tap.Must(err, "the revision")
	revision := answer.Header.Revision
	if _, ok := s.steps[revision]; !ok {
		s.steps[revision] = step
	}
	s.made = append(s.made, revision)
}

func (s *side) do(step int, request func(*side) clientv3.Op) string {
	op := request(s)
	answer, err := s.client.Do(soon(), op)
	s.note(step)
	if err != nil {
		return "error: " + err.Error()
	}
	return s.text(op, answer)
}

// change ends a lease, if it exists, and mostly grants it again.
func (s *side) change(step int, lease clientv3.LeaseID, grants bool) string {
	shown, err := s.client.TimeToLive(soon(), lease, clientv3.WithAttachedKeys())
	tap.Must(err, "time to live")
	sort.Slice(shown.Keys, func(a, b int) bool { return string(shown.Keys[a]) < string(shown.Keys[b]) })
	_, err = s.client.Revoke(soon(), lease)
	text := fmt.Sprintf("granted for %d with %q, revoked: %v", shown.GrantedTTL, shown.Keys, err)
	for again := 0; grants && again < 2; again++ {
		_, err = clientv3.RetryLeaseClient(s.client).LeaseGrant(soon(),
			&pb.LeaseGrantRequest{ID: int64(lease), TTL: int64(lease) * 1e7})
		text += fmt.Sprintf(", granted: %v", err)
	}
	s.note(step)
	return text
}

func anyOf(random *rand.Rand, texts []string) string { return texts[random.Intn(len(texts))] }

func anyLease(random *rand.Rand) clientv3.LeaseID { return leases[random.Intn(len(leases))] }

func readOptions(random *rand.Rand) []clientv3.OpOption {
	var options []clientv3.OpOption
	if random.Intn(2) == 0 {
		options = append(options, clientv3.WithPrefix())
	} else if random.Intn(4) == 0 {
		options = append(options, clientv3.WithFromKey())
	} else if random.Intn(4) == 0 {
		options = append(options, clientv3.WithRange(anyOf(random, keys)))
	}
	if random.Intn(3) == 0 {
		targets := []clientv3.SortTarget{clientv3.SortByKey, clientv3.SortByModRevision, clientv3.SortByValue,
			clientv3.SortByVersion, clientv3.SortByCreateRevision}
		orders := []clientv3.SortOrder{clientv3.SortAscend, clientv3.SortDescend}
		options = append(options, clientv3.WithSort(targets[random.Intn(len(targets))], orders[random.Intn(2)]))
	}
	if random.Intn(3) == 0 {
		options = append(options, clientv3.WithLimit(int64(random.Intn(4))))
	}
	if random.Intn(5) == 0 {
		options = append(options, clientv3.WithKeysOnly())
	}
	if random.Intn(8) == 0 {
		options = append(options, clientv3.WithCountOnly())
	}
	return options
}

// operation makes a request that can be part of a transaction.
func operation(random *rand.Rand) clientv3.Op {
	key := anyOf(random, keys)
	switch random.Intn(8) {
	case 0, 1, 2, 3, 4:
		lease, isLock := lockLeases[key]
		if !isLock && random.Intn(4) > 0 {
			lease = anyLease(random)
		}
		value, options := anyOf(random, []string{"", "one", "two", "three"}), []clientv3.OpOption{clientv3.WithLease(lease)}
		switch random.Intn(10) {
		case 0:
			value, options = "", []clientv3.OpOption{clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease()}
		case 1:
			options = []clientv3.OpOption{clientv3.WithIgnoreLease()}
		case 2:
			if !isLock {
				value, options = "", []clientv3.OpOption{clientv3.WithIgnoreValue()}
			}
		}
		if random.Intn(2) == 0 {
			options = append(options, clientv3.WithPrevKV())
		}
		return clientv3.OpPut(key, value, options...)
	case 5:
		return clientv3.OpDelete(key, clientv3.WithPrevKV())
	case 6:
		return clientv3.OpDelete(key, clientv3.WithPrefix())
	}
	return clientv3.OpGet(key, readOptions(random)...)
}

func comparison(random *rand.Rand, step int) func(*side) clientv3.Cmp {
	key, word := anyOf(random, keys), anyOf(random, []string{"=", "!=", "<", ">"})
	kind, lease, past, isPrefix := random.Intn(6), anyLease(random), step-random.Intn(50), random.Intn(5) == 0
	return func(s *side) clientv3.Cmp {
		condition := []clientv3.Cmp{
			isNew(key),
			clientv3.Compare(clientv3.Value(key), word, "one"),
			clientv3.Compare(clientv3.Version(key), word, 1),
			clientv3.Compare(clientv3.LeaseValue(key), word, lease),
			clientv3.Compare(clientv3.ModRevision(key), word, s.revisionAt(past)),
			clientv3.Compare(clientv3.CreateRevision(key), word, s.revisionAt(past)),
		}[kind]
		if isPrefix {
			return condition.WithPrefix()
		}
		return condition
	}
}

func request(random *rand.Rand, step int) func(*side) clientv3.Op {
	switch random.Intn(6) {
	case 0:
		key := anyOf(random, keys)
		options := readOptions(random)
		return func(*side) clientv3.Op { return clientv3.OpGet(key, options...) }
	case 1:
		key, options, past := anyOf(random, keys), readOptions(random), step-random.Intn(50)
		withRevision := []func(int64) clientv3.OpOption{clientv3.WithRev, clientv3.WithRev, clientv3.WithRev,
			clientv3.WithMinModRev, clientv3.WithMaxModRev, clientv3.WithMinCreateRev, clientv3.WithMaxCreateRev,
		}[random.Intn(7)]
		return func(s *side) clientv3.Op {
			return clientv3.OpGet(key, append(options, withRevision(s.revisionAt(past)))...)
		}
	case 2:
		key := anyOf(random, files)
		return func(*side) clientv3.Op { return clientv3.OpDelete(key, clientv3.WithPrefix(), clientv3.WithPrevKV()) }
	case 3:
		one := operation(random)
		return func(*side) clientv3.Op { return one }
	}
	return transaction(random, step)
}

func transaction(random *rand.Rand, step int) func(*side) clientv3.Op {
	condition := comparison(random, step)
	yes := []clientv3.Op{operation(random), operation(random)}
	no := []clientv3.Op{operation(random)}
	if random.Intn(3) > 0 {
		return func(s *side) clientv3.Op { return clientv3.OpTxn([]clientv3.Cmp{condition(s)}, yes, no) }
	}
	inner, innerYes, innerNo := comparison(random, step), operation(random), operation(random)
	return func(s *side) clientv3.Op {
		txn := clientv3.OpTxn([]clientv3.Cmp{inner(s)}, []clientv3.Op{innerYes}, []clientv3.Op{innerNo})
		return clientv3.OpTxn([]clientv3.Cmp{condition(s)}, append([]clientv3.Op{txn}, yes...), append(no, txn))
	}
}

// events tells what a watch has seen until the last file of all.
func (s *side) events(watch clientv3.WatchChan) []string {
	var seen []*clientv3.Event
	for len(seen) == 0 || string(seen[len(seen)-1].Kv.Key) != "/last" {
		answer, ok := <-watch
		tap.Must(answer.Err(), "watch")
		if !ok {
			break
		}
		seen = append(seen, answer.Events...)
	}
	var texts []string
	for _, event := range seen {
		texts = append(texts, s.event((*mvccpb.Event)(event)))
	}
	return texts
}

func (s *side) watch(from int64) clientv3.WatchChan {
	return s.client.Watch(context.Background(), "\x00", clientv3.WithFromKey(), clientv3.WithPrevKV(), clientv3.WithRev(from))
}

func compareEvents(topod, etcd []string, what string) {
	for i := 0; i < len(topod) && i < len(etcd); i++ {
		if topod[i] != etcd[i] {
			tap.Check(false, "event %d: topod tells %s, and etcd %s", i, topod[i], etcd[i])
			break
		}
	}
	tap.Equal(len(etcd), len(topod), "number of events "+what)
}

// checkDifferences is given the endpoints of both, with a space between them.
func checkDifferences(both string) {
	var sides []*side
	var watches []clientv3.WatchChan
	for _, endpoints := range strings.Fields(both) {
		s := newSide(endpoints)
		_, err := s.client.Delete(soon(), "\x00", clientv3.WithFromKey())
		tap.Must(err, "delete everything")
		s.note(0)
		sides, watches = append(sides, s), append(watches, s.watch(s.made[0]+1))
	}
	sides[0].omitsLeases = sides[1].isCurrent()
	sides[1].omitsLeases = sides[0].omitsLeases
	// The seed is fixed, because etcd leaves the order of ties open when it sorts more than 12 keys.
	fmt.Fprintln(os.Stderr, "seed", seed)
	random := rand.New(rand.NewSource(seed))
	differences := 0
	for step := 1; step < steps && differences < 10; step++ {
		if step%100 == 0 {
			fmt.Printf("# request %d\n", step) // slow is not stuck
		}
		made := request(random, step)
		do := func(s *side) string { return s.do(step, made) }
		if random.Intn(15) == 0 {
			lease, grants := anyLease(random), random.Intn(5) > 0
			do = func(s *side) string { return s.change(step, lease, grants) }
		}
		if topod, etcd := do(sides[0]), do(sides[1]); topod != etcd {
			differences++
			tap.Check(false, "request %d: topod answers %s, and etcd %s", step, topod, etcd)
		}
	}
	tap.Equal(0, differences, "number of different answers")
	for _, s := range sides {
		for _, lease := range leases {
			s.change(steps, lease, false)
		}
		_, err := s.client.Put(soon(), "/last", "")
		tap.Must(err, "the last put")
	}
	compareEvents(sides[0].events(watches[0]), sides[1].events(watches[1]), "as they came")
	since := func(s *side) []string { return s.events(s.watch(s.made[len(s.made)/10])) }
	compareEvents(since(sides[0]), since(sides[1]), "of the past")
}
