package main

import (
	"context"
	"fmt"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
)

// checkLockService locks as Java's client does: the server waits for it.
func checkLockService(endpoints string) {
	const name = "lock-service"
	client := connect(endpoints)
	service := v3lockpb.NewLockClient(client.ActiveConnection())
	lock := func(ctx context.Context, lease clientv3.LeaseID) (*v3lockpb.LockResponse, error) {
		return service.Lock(ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: int64(lease)}, grpc.WaitForReady(true))
	}
	places := func(count int64, what string) {
		tap.Eventually(what, func() bool { return get(client, name+"/", clientv3.WithPrefix()).Count == count })
	}
	lease := grant(client, 600)
	first, err := lock(soon(), lease)
	tap.Must(err, "lock")
	tap.Equal(fmt.Sprintf("%s/%x", name, lease), string(first.Key), "the key of the lock")

	impatient, giveUp := context.WithCancel(context.Background())
	go lock(impatient, grant(client, 600))
	places(2, "a second one waits")
	giveUp()
	places(1, "who gives up leaves the queue")

	// The client's own recipe stands in the same queue.
	session, err := concurrency.NewSession(client, concurrency.WithTTL(600))
	tap.Must(err, "a session")
	mutex := concurrency.NewMutex(session, name)
	order := make(chan string, 2)
	go func() { order <- fmt.Sprint("mutex ", mutex.Lock(context.Background())) }()
	places(2, "the mutex waits")
	go func() {
		_, err := lock(context.Background(), clientv3.NoLease)
		order <- fmt.Sprint("service ", err)
	}()
	places(3, "one without a lease waits")
	tap.Equal(0, len(order), "how many have the lock besides its holder")
	_, err = service.Unlock(soon(), &v3lockpb.UnlockRequest{Key: first.Key})
	tap.Must(err, "unlock")
	tap.Equal("mutex <nil>", <-order, "the next holder")
	places(2, "the last one still waits")
	tap.Equal(0, len(order), "how many have the lock besides the mutex")
	tap.Must(mutex.Unlock(soon()), "unlock the mutex")
	tap.Equal("service <nil>", <-order, "the last holder")
}
