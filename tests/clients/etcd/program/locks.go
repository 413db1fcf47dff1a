package main

import (
	"context"
	"fmt"
	"time"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
)

func grant(client *clientv3.Client, seconds int64) clientv3.LeaseID {
	lease, err := client.Grant(soon(), seconds)
	tap.Must(err, "grant a lease")
	return lease.ID
}

// lock waits for the lock of a directory as Vitess does, and returns its lease.
func lock(ctx context.Context, client *clientv3.Client, directory string) (clientv3.LeaseID, error) {
	lease := grant(client, 30)
	own := fmt.Sprintf("%s/locks/%d", directory, lease)
	answer, err := client.Txn(ctx).If(isNew(own)).
		Then(clientv3.OpPut(own, "holder", clientv3.WithLease(lease))).Commit()
	if err != nil {
		return 0, err
	}
	revision := answer.Header.Revision
	for {
		options := append(clientv3.WithLastRev(), clientv3.WithMaxModRev(revision-1))
		before, err := client.Get(ctx, directory+"/locks/", options...)
		if err != nil {
			return 0, err
		}
		if len(before.Kvs) == 0 {
			return lease, nil
		}
		watching, stop := context.WithCancel(ctx)
		<-client.Watch(watching, string(before.Kvs[0].Key), clientv3.WithRev(revision))
		stop()
		if ctx.Err() != nil {
			client.Revoke(soon(), lease)
			return 0, ctx.Err()
		}
	}
}

func checkLocks(endpoints string) {
	client := connect(endpoints)
	const directory = "/locks-of/keyspaces/commerce"
	create(client, directory+"/Keyspace", "commerce")

	lease, err := lock(soon(), client, directory)
	tap.Must(err, "lock")
	impatient, stop := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer stop()
	_, err = lock(impatient, client, directory)
	tap.Check(err != nil, "who waits for 10 ms has no lock")
	_, err = client.Revoke(soon(), lease)
	tap.Error(nil, err, "unlock")
	_, err = client.Revoke(soon(), lease)
	tap.Error(rpctypes.ErrLeaseNotFound, err, "unlock again")

	session, err := concurrency.NewSession(client, concurrency.WithTTL(30))
	tap.Must(err, "a session of etcd's own recipes")
	mutex := concurrency.NewMutex(session, "/locks-of/mutex")
	tap.Error(nil, mutex.Lock(soon()), "etcd's own mutex")
	tap.Error(nil, mutex.Unlock(soon()), "its unlocking")
	tap.Error(nil, session.Close(), "the end of the session")
}

func putLeased(client *clientv3.Client, key string, lease clientv3.LeaseID) {
	_, err := client.Put(soon(), key, "", clientv3.WithLease(lease))
	tap.Must(err, "put with a lease")
}

// Of two leases the one that is kept alive outlives the younger one that is not.
func checkLeases(endpoints string) {
	client := connect(endpoints)
	// This program may get no processor for a while, and renews a lease after a third of its time.
	const seconds = 20
	kept, left := grant(client, seconds), grant(client, seconds)
	putLeased(client, "/leases/kept", kept)
	putLeased(client, "/leases/left", left)
	keeping, stop := context.WithCancel(context.Background())
	defer stop()
	answers, err := client.KeepAlive(keeping, kept)
	tap.Must(err, "keep alive")
	renewed := func() {
		answer, ok := <-answers
		tap.Check(ok && answer.TTL > 0, "a lease is renewed")
	}
	renewed()
	// After the other one, so that a single renewal of that would not be enough.
	_, err = client.KeepAliveOnce(soon(), left)
	tap.Error(nil, err, "a single renewal")

	tap.Equal(int64(kept), get(client, "/leases/kept").Kvs[0].Lease, "the file's lease")
	told, err := client.TimeToLive(soon(), kept, clientv3.WithAttachedKeys())
	tap.Must(err, "time to live")
	tap.Check(told.TTL >= 0 && told.GrantedTTL >= seconds, "a lease tells its time: %d of %d s", told.TTL, told.GrantedTTL)
	tap.Equal(1, len(told.Keys), "number of the lease's files")

	renewed()
	renewed()
	tap.Eventually("the file goes with its lease", func() bool {
		answer, err := client.Get(soon(), "/leases/left")
		return err == nil && len(answer.Kvs) == 0
	})
	tap.Equal(1, len(get(client, "/leases/kept").Kvs), "number of files of a lease that is kept alive")
	_, err = client.KeepAliveOnce(soon(), left)
	tap.Error(rpctypes.ErrLeaseNotFound, err, "renewal of a lease that is gone")
	told, err = client.TimeToLive(soon(), left)
	tap.Must(err, "time to live")
	tap.Equal(int64(-1), told.TTL, "time of a lease that is gone")
}
