package main

import (
	"../../go_client/tap"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// checkRevisions asks for revisions that do not exist.
func checkRevisions(endpoints string) {
	const key = "/revisions/key"
	client := connect(endpoints)
	written := create(client, key, "x")
	future := written + 1<<40

	early := openWatch(client, &pb.WatchCreateRequest{Key: []byte(key), StartRevision: future})
	defer early.close()
	tap.Check(early.cancelled == nil, "a watch may start in the future")
	tap.Check(early.created.Header.Revision <= currentRevision(client),
		"the header of its first response is not in the future: %d", early.created.Header.Revision)

	negative := openWatch(client, &pb.WatchCreateRequest{Key: []byte(key), StartRevision: -1})
	defer negative.close()
	catchUp(negative)
	tap.Equal(0, len(negative.events), "the number of events from a negative revision")
	tap.Equal(rpctypes.ErrCompacted.Error(), negative.cancelled.GetCancelReason(), "the reason for its cancellation")

	_, err := client.Compact(soon(), future)
	tap.Error(rpctypes.ErrFutureRev, err, "a compaction to a future revision")
	_, err = client.Compact(soon(), written)
	tap.Error(nil, err, "a compaction to the revision of a write")
}
