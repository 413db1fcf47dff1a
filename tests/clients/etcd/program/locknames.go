package main

import (
	"context"
	"fmt"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func newSession(client *clientv3.Client) *concurrency.Session {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(600))
	tap.Must(err, "a session")
	return session
}

// queueOf lists the keys below a name, oldest first.
func queueOf(client *clientv3.Client, name string) []string {
	answer, err := client.Get(soon(), name+"/", clientv3.WithPrefix(),
		clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	tap.Must(err, "list "+name)
	queue := []string{}
	for _, kv := range answer.Kvs {
		queue = append(queue, string(kv.Key))
	}
	return queue
}

func awaitQueue(client *clientv3.Client, name string, length int, what string) {
	tap.Eventually(what, func() bool { return len(queueOf(client, name)) == length })
}

func watchFromNow(client *clientv3.Client, key string) clientv3.WatchChan {
	return client.Watch(context.Background(), key, clientv3.WithRev(currentRevision(client)+1))
}

func checkMutexNames(client *clientv3.Client) {
	const directory = "/lock-names/mutex"
	const name = directory + "/locks"
	session := newSession(client)
	mutex := concurrency.NewMutex(session, name)
	tap.Must(mutex.Lock(soon()), "lock the mutex")
	hexadecimal, decimal := mutex.Key(), fmt.Sprintf("%s/%d", name, session.Lease())
	tap.Equal([]string{hexadecimal}, queueOf(client, name), "the queue of the mutex")
	tap.Equal(0, len(get(client, decimal).Kvs), "the number of keys with the decimal name")

	putLeased(client, decimal, session.Lease())
	tap.Equal([]string{hexadecimal, decimal}, queueOf(client, name), "the queue with both spellings")
	_, err := client.Delete(soon(), decimal)
	tap.Must(err, "delete the decimal key")
	tap.Equal([]string{hexadecimal}, queueOf(client, name), "the queue without the decimal key")

	locked := make(chan error, 1)
	go func() {
		_, err := lock(context.Background(), client, directory)
		locked <- err
	}()
	awaitQueue(client, name, 2, "Vitess's recipe joins the queue")
	watch := watchFromNow(client, hexadecimal)
	tap.Equal(0, len(locked), "the number of holders besides the mutex")
	tap.Must(mutex.Unlock(soon()), "unlock the mutex")
	tap.Equal("DELETE "+hexadecimal+";", next(watch), "the event of the unlock")
	tap.Within("Vitess's recipe gets the lock", func() error { return <-locked })
}

func checkElectionNames(client *clientv3.Client, name string) {
	session := newSession(client)
	election := concurrency.NewElection(session, name)
	tap.Must(election.Campaign(soon(), "first"), "campaign")
	key := election.Key()
	leader, err := election.Leader(soon())
	tap.Must(err, "read the leader")
	tap.Equal(key, string(leader.Kvs[0].Key), "the key of the leader")

	watch := watchFromNow(client, key)
	tap.Must(election.Proclaim(soon(), "second"), "proclaim")
	tap.Equal("PUT "+key+"=second;", next(watch), "the event of the new value")
	tap.Must(session.Close(), "revoke the lease")
	tap.Equal("DELETE "+key+";", next(watch), "the event of the revocation")
}

// checkLockNames uses etcd's recipes, whose keys are hexadecimal, in the directories in which
// Vitess writes decimal keys.
func checkLockNames(endpoints string) {
	client := connect(endpoints)
	checkElectionNames(client, "/lock-names/election/locks")
	checkElectionNames(client, "/lock-names/elections/post/locks")
	checkMutexNames(client)
}

// checkReplacedLock deletes the only lock of a directory and puts another one in the same
// transaction. topod can store both at the same path, but they are different keys.
func checkReplacedLock(endpoints string) {
	const name = "/replaced-lock/locks"
	client := connect(endpoints)
	first, second := grant(client, 600), grant(client, 600)
	old := fmt.Sprintf("%s/%d", name, first)
	putLeased(client, old, first)
	watch := client.Watch(context.Background(), name, clientv3.WithPrefix(), clientv3.WithPrevKV(),
		clientv3.WithRev(currentRevision(client)+1))
	for _, key := range []string{fmt.Sprintf("%s/%d", name, second), fmt.Sprintf("%s/%x", name, second)} {
		before := currentRevision(client)
		_, err := client.Txn(soon()).
			Then(clientv3.OpDelete(old), clientv3.OpPut(key, "", clientv3.WithLease(second))).Commit()
		tap.Must(err, "replace the lock")
		events := ""
		for _, event := range (<-watch).Events {
			events += fmt.Sprintf("%s %s", event.Type, event.Kv.Key)
			if event.PrevKv != nil {
				events += " after " + string(event.PrevKv.Key)
			}
			events += ";"
		}
		tap.Equal(fmt.Sprintf("DELETE %s after %s;PUT %s;", old, old, key), events, "the list of events")
		var earlier []string
		for _, kv := range get(client, name, clientv3.WithPrefix(), clientv3.WithRev(before)).Kvs {
			earlier = append(earlier, string(kv.Key))
		}
		tap.Equal([]string{old}, earlier, "the queue at the revision before")
		old = key
	}
}
