package main

import (
	"context"
	"fmt"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	recipe "go.etcd.io/etcd/contrib/recipes"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// delayedWatcher runs a function before each watch starts.
type delayedWatcher struct {
	clientv3.Watcher
	before func(start int64)
}

func (w delayedWatcher) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	w.before(clientv3.OpGet(key, options...).Rev())
	return w.Watcher.Watch(ctx, key, options...)
}

// checkNewCluster needs members that have never had an etcd client. The queue recipe reads an
// empty queue, and then watches from the revision of that read, inclusively.
func checkNewCluster(endpoints string) {
	members := strings.Split(endpoints, ",")
	consumer, producer := connect(members[0]), connect(members[len(members)-1])
	var firstRead int64
	consumer.Watcher = delayedWatcher{consumer.Watcher, func(start int64) {
		firstRead = start
		create(producer, "/other/key", "x")
		_, err := producer.Delete(soon(), "/other/key")
		tap.Must(err, "delete")
		for _, item := range []string{"one", "two"} {
			tap.Must(recipe.NewQueue(producer, "/queue").Enqueue(item), "enqueue")
		}
		currentRevision(consumer)
	}}
	for _, wanted := range []string{"one", "two"} {
		tap.Within("dequeue", func() error {
			item, err := recipe.NewQueue(consumer, "/queue").Dequeue()
			tap.Equal(wanted, item, "the next item of the queue")
			return err
		})
	}
	tap.Check(firstRead > 0, "the recipe has watched from its first read, at revision %d", firstRead)

	for _, address := range members {
		client := connect(address)
		currentRevision(client)
		for _, start := range []int64{1, firstRead} {
			for _, prevKV := range []bool{false, true} {
				events := func(key, end string) string {
					w := openWatch(client, &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end),
						StartRevision: start, PrevKv: prevKV})
					defer w.close()
					catchUp(w)
					if w.cancelled != nil {
						return w.cancelled.String()
					}
					text := ""
					for _, event := range w.events {
						text += fmt.Sprintf("%s %s;", event.Type, event.Kv.Key)
					}
					return text
				}
				what := fmt.Sprintf("from revision %d with prev_kv %v, the events of ", start, prevKV)
				tap.Equal("PUT /other/key;DELETE /other/key;", events("/other/", "/other0"), what+"a range")
				tap.Equal("", events("/other/never", ""), what+"a key that never existed")
			}
		}
	}
}
