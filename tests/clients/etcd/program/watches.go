package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
)

// next returns the next events of a watch as text: "PUT key=value" or "DELETE key".
func next(watch clientv3.WatchChan) string {
	select {
	case answer := <-watch:
		if err := answer.Err(); err != nil {
			return err.Error()
		}
		text := ""
		for _, event := range answer.Events {
			text += fmt.Sprintf("%s %s", event.Type, event.Kv.Key)
			if event.Type == clientv3.EventTypePut {
				text += "=" + string(event.Kv.Value)
			}
			text += ";"
		}
		return text
	case <-time.After(tap.Deadline):
		return "nothing"
	}
}

// One revision is longer than what this client takes at once.
func checkFragments(endpoints string) {
	const keys = 6
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","),
		DialTimeout: tap.Deadline, MaxCallRecvMsgSize: 2 << 20})
	tap.Must(err, "clientv3.New")
	var last int64
	for i := 0; i < keys; i++ {
		last = create(client, fmt.Sprint("/fragments/", i), strings.Repeat("x", 500_000))
	}
	watch := client.Watch(soon(), "/fragments/", clientv3.WithPrefix(), clientv3.WithPrevKV(),
		clientv3.WithFragment(), clientv3.WithRev(last+1))
	_, err = client.Delete(soon(), "/fragments/", clientv3.WithPrefix())
	tap.Must(err, "delete")
	tap.Equal(keys, len((<-watch).Events), "events of one revision that came in fragments")
}

func checkWatches(endpoints string) {
	client := connect(endpoints)
	const key = "/watches/cells/zone1/SrvVSchema"
	first := create(client, key, "one")
	// Vitess reads, then watches from the revision of the answer: that event may come again.
	watch := client.Watch(context.Background(), key, clientv3.WithRev(first+1))
	all := client.Watch(context.Background(), "/watches/", clientv3.WithPrefix(), clientv3.WithRev(first+1))
	_, err := client.Put(soon(), key, "two")
	tap.Must(err, "put")
	tap.Equal("PUT "+key+"=two;", next(watch), "the event of a change")
	tap.Equal("PUT "+key+"=two;", next(all), "the same for who watches the directory")
	create(client, "/watches/other", "x")
	tap.Equal("PUT /watches/other=x;", next(all), "the event of a new file")
	_, err = client.Delete(soon(), key)
	tap.Must(err, "delete")
	tap.Equal("DELETE "+key+";", next(watch), "the event of a deletion")
	tap.Equal("DELETE "+key+";", next(all), "the same for who watches the directory")

	both, err := client.Txn(soon()).Then(clientv3.OpPut("/watches/a", "1"), clientv3.OpPut("/watches/b", "2")).Commit()
	tap.Must(err, "txn")
	tap.Equal("PUT /watches/a=1;PUT /watches/b=2;", next(all), "events of one transaction, in one answer,")

	missed := client.Watch(context.Background(), "/watches/a", clientv3.WithRev(both.Header.Revision))
	tap.Equal("PUT /watches/a=1;", next(missed), "an event that was missed")
	tap.Equal("PUT /watches/b=2;", next(client.Watch(context.Background(), "/watches/b", clientv3.WithRev(1))),
		"a watch from the time before everything")
	checkFragments(endpoints)
	tap.Error(nil, client.Close(), "closing the client")
}
