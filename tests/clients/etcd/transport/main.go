// Command transport ENDPOINTS GROUP checks, with etcd's own client, what depends on HTTP/2 streams.
// ENDPOINTS are HOST:PORT, with commas between them.
package main

import (
	"context"
	"fmt"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	"go.uber.org/zap"
)

const mebibyte = 1 << 20

// The client refuses a message of more than receiveLimit bytes, unless that is 0.
func connect(endpoints string, receiveLimit int) *clientv3.Client {
	silent := zap.NewProductionConfig()
	silent.Level.SetLevel(zap.FatalLevel)
	client, err := clientv3.New(clientv3.Config{
		Endpoints:          strings.Split(endpoints, ","),
		DialTimeout:        tap.Deadline,
		LogConfig:          &silent,
		MaxCallRecvMsgSize: receiveLimit,
	})
	tap.Must(err, "clientv3.New")
	return client
}

func soon() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), tap.Deadline)
	_ = cancel // the program is short-lived, and its contexts end with it
	return ctx
}

// putAll writes count keys at the same time.
func putAll(client *clientv3.Client, prefix string, count, size int) {
	value := strings.Repeat("x", size)
	results := make(chan error)
	for i := 0; i < count; i++ {
		go func(key string) {
			_, err := client.Put(soon(), key, value)
			results <- err
		}(fmt.Sprint(prefix, i))
	}
	var failure error
	for i := 0; i < count; i++ {
		if err := <-results; err != nil {
			failure = err
		}
	}
	tap.Must(failure, fmt.Sprintf("%d concurrent puts of %d bytes", count, size))
}

// eventsOf reads until the watch has delivered count events or has ended.
func eventsOf(watch clientv3.WatchChan, count int) (events []*clientv3.Event) {
	for response := range watch {
		if events = append(events, response.Events...); len(events) >= count {
			break
		}
	}
	return events
}

func checkLargePuts(endpoints string) {
	client := connect(endpoints, 0)
	watch := client.Watch(soon(), "/large/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-watch
	for _, load := range [][2]int{{10, mebibyte}, {100, 100 << 10}, {2000, 20 << 10}} {
		putAll(client, "/large/", load[0], load[1])
		tap.Equal(load[0], len(eventsOf(watch, load[0])), "the number of events on the same connection")
	}
}

func checkFragments(endpoints string) {
	const keys = 10
	client := connect(endpoints, mebibyte*3/2)
	before, err := client.Put(soon(), "/before", "")
	tap.Must(err, "Put")
	watch := func(options ...clientv3.OpOption) clientv3.WatchChan {
		options = append(options, clientv3.WithPrefix(), clientv3.WithRev(before.Header.Revision+1))
		return client.Watch(soon(), "/fragments/", options...)
	}
	live := watch(clientv3.WithFragment())
	putAll(client, "/fragments/", keys, mebibyte)
	tap.Equal(keys, len(eventsOf(live, keys)), "the number of live events")
	tap.Equal(keys, len(eventsOf(watch(clientv3.WithFragment()), keys)), "the number of past events")

	deletions := client.Watch(soon(), "/fragments/", clientv3.WithPrefix(), clientv3.WithPrevKV(),
		clientv3.WithFragment(), clientv3.WithCreatedNotify())
	<-deletions
	_, err = client.Delete(soon(), "/fragments/", clientv3.WithPrefix())
	tap.Must(err, "Delete")
	bytes := 0
	for _, event := range (<-deletions).Events {
		bytes += len(event.PrevKv.Value)
	}
	tap.Equal(keys*mebibyte, bytes, "the size of the values that one revision has deleted")
}

// ENDPOINTS is one member, which loses its quorum.
func checkRequireLeader(endpoints string) {
	client := connect(endpoints, 0)
	strict := func() context.Context { return clientv3.WithRequireLeader(soon()) }
	_, err := client.Put(strict(), "/leader", "")
	tap.Error(nil, err, "a put with a leader")
	open := client.Watch(strict(), "/leader", clientv3.WithCreatedNotify())
	<-open
	tap.Ask("cut the member off")
	response := <-open
	tap.Error(rpctypes.ErrNoLeader, response.Err(), "an open watch")
	_, err = client.Put(strict(), "/leader", "")
	tap.Error(rpctypes.ErrNoLeader, err, "a put")
	response = <-client.Watch(strict(), "/leader", clientv3.WithCreatedNotify())
	tap.Error(rpctypes.ErrNoLeader, response.Err(), "a new watch")
	_, err = client.Get(soon(), "/leader", clientv3.WithSerializable())
	tap.Error(nil, err, "a serializable read that requires no leader")
}

func main() {
	tap.Main(map[string]func(string){
		"fragments":     checkFragments,
		"largeputs":     checkLargePuts,
		"requireleader": checkRequireLeader,
	})
}
