package main

import (
	"context"
	"fmt"
	"math/rand"
	"strings"
	"sync"
	"sync/atomic"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
)

// mirror is what a watcher knows of the keys with a prefix, or of one key.
type mirror struct {
	sync.Mutex
	key       string
	options   []clientv3.OpOption
	revisions map[string]int64 // of the last event of each key
	values    map[string]string
	wrong     string
}

func (m *mirror) follow(client *clientv3.Client, from int64) {
	for answer := range client.Watch(context.Background(), m.key, append(m.options, clientv3.WithRev(from))...) {
		m.Lock()
		if answer.Err() != nil {
			m.wrong = answer.Err().Error()
		}
		for _, event := range answer.Events {
			key := string(event.Kv.Key)
			if event.Kv.ModRevision <= m.revisions[key] {
				m.wrong = "an event of " + key + " is out of order"
			}
			m.revisions[key] = event.Kv.ModRevision
			m.values[key] = string(event.Kv.Value)
			if event.Type == clientv3.EventTypeDelete {
				delete(m.values, key)
			}
		}
		m.Unlock()
	}
}

func (m *mirror) isDone(client *clientv3.Client) bool {
	present := map[string]string{}
	for _, kv := range get(client, m.key, m.options...).Kvs {
		present[string(kv.Key)] = string(kv.Value)
	}
	m.Lock()
	defer m.Unlock()
	return m.wrong != "" || fmt.Sprint(present) == fmt.Sprint(m.values)
}

// Errors do not matter: what has happened, the servers tell in the end.
func writeAtRandom(client *clientv3.Client, random *rand.Rand, lease *clientv3.LeaseID) error {
	key := "resuming/" + anyOf(random, []string{"a", "a/", "b/", "b/c/"}) + fmt.Sprint(random.Intn(8))
	var err error
	switch die := random.Intn(20); {
	case die == 0:
		client.Revoke(soon(), *lease)
		var granted *clientv3.LeaseGrantResponse
		if granted, err = client.Grant(soon(), 600); err == nil {
			*lease = granted.ID
		}
	case die < 8:
		_, err = client.Delete(soon(), key)
	case die < 12:
		_, err = client.Put(soon(), key, fmt.Sprint(random.Int()), clientv3.WithLease(*lease))
	default:
		_, err = client.Put(soon(), key, fmt.Sprint(random.Int()))
	}
	return err
}

// checkResuming watches through each member alone, and through all, while they are killed in turn.
func checkResuming(endpoints string) {
	const steps = 150
	client := connect(endpoints)
	create(client, "resuming-quiet/key", "")
	from := create(client, "resuming-begins", "") + 1
	members := strings.Split(endpoints, ",")
	var mirrors []*mirror
	for _, through := range append(members, endpoints) {
		watcher := connect(through)
		for _, key := range []string{"resuming/", "resuming/a", "resuming/b/c/", "resuming/a/1", "resuming-quiet/late"} {
			m := &mirror{key: key, revisions: map[string]int64{}, values: map[string]string{}}
			if key != "resuming/a/1" {
				m.options = []clientv3.OpOption{clientv3.WithPrefix()}
			}
			mirrors = append(mirrors, m)
			go m.follow(watcher, from)
		}
	}
	var written, stopped int64
	ended := make(chan error)
	go func() {
		random, lease := rand.New(rand.NewSource(seed)), clientv3.NoLease
		for atomic.LoadInt64(&stopped) == 0 {
			if writeAtRandom(client, random, &lease) == nil {
				atomic.AddInt64(&written, 1)
			}
		}
		ended <- nil
	}()
	for round := 0; round < 2*len(members); round++ {
		for _, request := range []string{"kill the next one", "start it again"} {
			enough := atomic.LoadInt64(&written) + steps
			tap.Eventually("writes go on before one asks to "+request,
				func() bool { return atomic.LoadInt64(&written) >= enough })
			// So the last watchers have nothing but the state to go by.
			if round == 2*len(members)-1 && request == "start it again" {
				atomic.StoreInt64(&stopped, 1)
				tap.Within("the writer", func() error { return <-ended })
				create(client, "resuming-quiet/late", "at last")
			}
			tap.Ask(request)
		}
	}
	for _, m := range mirrors {
		tap.Eventually("a watch of "+m.key+" knows what there is", func() bool { return m.isDone(client) })
		tap.Equal("", m.wrong, "what was wrong with it")
	}
}
