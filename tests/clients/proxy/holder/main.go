// holder zk|etcd ADDRESS: a holder with the Go client of ZooKeeper or of etcd. See holders.py.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/samuel/go-zookeeper/zk"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func lost(why interface{}) {
	fmt.Println("lost", why)
	os.Exit(1)
}

func must(err error) {
	if err != nil {
		lost(err)
	}
}

func timed(call func() error) error {
	began := time.Now()
	err := call()
	fmt.Println("call", time.Since(began).Seconds(), err == nil)
	return err
}

// Like Vitess's zk2, it gives up at any disconnect, and repeats no call.
func holdZooKeeper(address string) {
	ready := make(chan struct{}, 1)
	conn, _, err := zk.Connect([]string{address}, 30*time.Second, zk.WithLogInfo(false),
		zk.WithEventCallback(func(event zk.Event) {
			if event.State == zk.StateHasSession {
				ready <- struct{}{}
			} else if event.Type == zk.EventSession && event.State == zk.StateDisconnected {
				lost("disconnected")
			}
		}))
	must(err)
	<-ready
	open := zk.WorldACL(zk.PermAll)
	must(zk.NewLock(conn, "/held/go", open).Lock())
	go func() {
		for {
			value, _, changed, err := conn.GetW("/watched")
			must(err)
			fmt.Println("seen", string(value))
			<-changed
		}
	}()
	for {
		timed(func() error { _, err := conn.Set("/written/go", nil, -1); return err })
		var path string
		if timed(func() (err error) {
			path, err = conn.Create("/written/go/", nil, zk.FlagEphemeral|zk.FlagSequence, open)
			return err
		}) != nil {
			continue
		}
		queue, _, err := conn.Children("/written/go")
		must(err)
		if len(queue) != 1 {
			lost(fmt.Sprint("an orphan in ", queue))
		}
		must(timed(func() error { return conn.Delete(path, -1) }))
	}
}

// Like Vitess's etcd2, it sets no keepalive.
func holdEtcd(address string) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
	must(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(30))
	must(err)
	must(concurrency.NewMutex(session, "/held/etcd").Lock(context.Background()))
	go func() {
		<-session.Done()
		lost("the lease")
	}()
	first, err := client.Get(context.Background(), "/watched")
	must(err)
	fmt.Println("seen", string(first.Kvs[0].Value))
	go func() {
		next := clientv3.WithRev(first.Header.Revision + 1)
		for changes := range client.Watch(context.Background(), "/watched", next) {
			must(changes.Err())
			for _, event := range changes.Events {
				fmt.Println("seen", string(event.Kv.Value))
			}
		}
		lost("the watch")
	}()
	for {
		timed(func() error {
			_, err := client.Put(context.Background(), "/written/etcd", "")
			return err
		})
	}
}

func main() {
	map[string]func(string){"zk": holdZooKeeper, "etcd": holdEtcd}[os.Args[1]](os.Args[2])
}
