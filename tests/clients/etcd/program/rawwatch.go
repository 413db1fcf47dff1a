package main

import (
	"context"
	"fmt"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
	"google.golang.org/grpc"
)

// rawWatch is one watch on its own stream. The client library neither resumes it nor regroups
// its responses.
type rawWatch struct {
	stream    pb.Watch_WatchClient
	close     context.CancelFunc
	created   *pb.WatchResponse
	cancelled *pb.WatchResponse // nil while the watch runs
	events    []*mvccpb.Event
	isSplit   bool // the events of one revision came in several responses
}

func openWatch(client *clientv3.Client, request *pb.WatchCreateRequest) *rawWatch {
	ctx, cancel := context.WithTimeout(context.Background(), 5*tap.Deadline)
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx, grpc.WaitForReady(true))
	tap.Must(err, "open a watch stream")
	w := &rawWatch{stream: stream, close: cancel}
	tap.Must(stream.Send(&pb.WatchRequest{
		RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}), "create a watch")
	if w.created = w.receive(); !w.created.Created {
		tap.Must(fmt.Errorf("the first response is %v", w.created), "create a watch")
	}
	return w
}

func (w *rawWatch) receive() *pb.WatchResponse {
	response, err := w.stream.Recv()
	tap.Must(err, "receive from a watch")
	if response.Canceled {
		w.cancelled = response
	}
	if len(response.Events) > 0 && response.Events[0].Kv.ModRevision == w.lastRevision() {
		w.isSplit = true
	}
	w.events = append(w.events, response.Events...)
	return response
}

func (w *rawWatch) lastRevision() int64 {
	if len(w.events) == 0 {
		return 0
	}
	return w.events[len(w.events)-1].Kv.ModRevision
}

// catchUp receives every event that the server has applied. It works only with topod, because
// etcd 3.4 can answer a progress request before the events.
func catchUp(watches ...*rawWatch) {
	for _, w := range watches {
		tap.Must(w.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{
			ProgressRequest: &pb.WatchProgressRequest{}}}), "request progress")
	}
	for _, w := range watches {
		for w.cancelled == nil && len(w.receive().Events) > 0 {
		}
	}
}

// currentRevision makes a linearizable read, so the member has applied every earlier write when
// it returns.
func currentRevision(client *clientv3.Client) int64 {
	answer, err := client.Get(soon(), "/")
	tap.Must(err, "read the revision")
	return answer.Header.Revision
}
