package main

import (
	"bytes"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	tabletsDirectory = "/tablets"
	watchedDirectory = "/watched"
	setupWorkers     = 16
	probePause       = 10 * time.Millisecond
)

var (
	value       = bytes.Repeat([]byte("x"), 100)
	tablets     = numbered(tabletsDirectory+"/zone1-%010d/Tablet", 3000)
	writtenKeys = numbered("/written/%04d", 1000)
	watchedKeys = numbered(watchedDirectory+"/%04d", 1000)
	locks       = numbered("/shards/%04d/locks", 100)
)

type protocol interface {
	connect(address string) client
	// watch opens a connection that reports the number of changes below the directory. The watch
	// is in place when it returns.
	watch(address, directory string, report func(events int))
	// visit opens a connection with a session or lease, and closes both.
	visit(address string) error
	// hold keeps a session or lease alive. Its result ends it, and reports whether it had survived.
	hold(address string) (release func() bool)
}

// A client has one connection, which several goroutines may use at once.
type client interface {
	create(key string) error
	// catchUp makes all acknowledged writes visible to this client.
	catchUp() error
	read(key string) error
	write(key string, data []byte) error
	// listTablets reads all tablet records, and returns their number.
	listTablets() (int, error)
	// lockAndUnlock takes a lock that nobody else wants.
	lockAndUnlock(directory string) error
}

type generator struct {
	protocol    protocol
	members     []string
	clients     []client
	watchers    int
	undelivered atomic.Int64 // events
	delivered   chan struct{}
	stopProbe   func() []time.Duration
	flood       flood
	held        []func() bool
}

func numbered(format string, count int) []string {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = fmt.Sprintf(format, i)
	}
	return keys
}

func anyOf(keys []string) string {
	return keys[rand.IntN(len(keys))]
}

// inParallel calls `work` with each number below `count`.
func inParallel(count, workers int, work func(number int)) {
	var all sync.WaitGroup
	for first := range workers {
		all.Go(func() {
			for number := first; number < count; number += workers {
				work(number)
			}
		})
	}
	all.Wait()
}

// repeat lets each worker run the operation once, and then for as long as `proceed` says.
func repeat(workers int, proceed func() bool, operation func(worker int)) []time.Duration {
	latencies := make([][]time.Duration, workers)
	inParallel(workers, workers, func(worker int) {
		for again := true; again; again = proceed() {
			began := time.Now()
			operation(worker)
			latencies[worker] = append(latencies[worker], time.Since(began))
		}
	})
	return slices.Concat(latencies...)
}

func (g *generator) serve(r request) reply {
	var latencies []time.Duration
	began := time.Now()
	switch r.Action {
	case "connect":
		// A load may begin at any member.
		g.clients = make([]client, r.Connections+len(g.members)-1)
		inParallel(len(g.clients), setupWorkers, func(i int) {
			g.clients[i] = g.protocol.connect(g.members[i%len(g.members)])
			check(g.clients[i].catchUp())
		})
	case "fill":
		keys := slices.Concat(tablets, writtenKeys, watchedKeys, locks)
		inParallel(len(keys), 4*setupWorkers, func(i int) { check(g.clients[0].create(keys[i])) })
		inParallel(len(g.clients), setupWorkers, func(i int) { check(g.clients[i].catchUp()) })
	case "watch":
		g.watchers += r.Connections
		inParallel(r.Connections, setupWorkers, func(i int) {
			g.protocol.watch(g.members[i%len(g.members)], watchedDirectory, g.countEvents)
		})
	case "start-probe":
		g.startProbe()
	case "stop-probe":
		latencies = g.stopProbe()
	case "fill-tenant":
		g.fillTenant()
	case "fill-for-floods":
		g.fillForFloods(*usesEtcd)
	case "start-flood":
		g.startFlood(r)
	case "count-flood":
		return g.countFlood(r.duration())
	case "quiet":
		latencies = g.runQuietly(r)
	case "hold-sessions":
		g.holdSessions(r.Connections)
	case "release-sessions":
		return reply{Failures: g.releaseSessions()}
	default:
		latencies = g.load(r)
	}
	return summarize(latencies, time.Since(began))
}

func (g *generator) load(r request) []time.Duration {
	duration := r.duration()
	defer time.AfterFunc(duration+patience, func() {
		log.Fatalf("%s did not end within %v; %d events are missing", r.Action, duration+patience,
			g.undelivered.Load())
	}).Stop()
	end := time.Now().Add(duration)
	hasTime := func() bool { return time.Now().Before(end) }
	return repeat(r.Connections*r.Window, hasTime, func(worker int) {
		c := g.clients[r.Member+worker%r.Connections]
		switch r.Action {
		case "read":
			check(c.read(anyOf(tablets)))
		case "write":
			check(c.write(anyOf(writtenKeys), value))
		case "lock":
			check(c.lockAndUnlock(locks[worker]))
		case "list":
			if count := must(c.listTablets()); count != len(tablets) {
				log.Fatalf("the list has %d of %d tablets", count, len(tablets))
			}
		case "watched-write":
			g.writeWatched(c, watchedKeys[:1])
		case "burst":
			g.writeWatched(c, watchedKeys)
		default:
			log.Fatalf("unknown action %q", r.Action)
		}
	})
}

// writeWatched writes all keys at once, and waits until every watcher has every event.
func (g *generator) writeWatched(c client, keys []string) {
	g.undelivered.Add(int64(len(keys) * g.watchers))
	inParallel(len(keys), len(keys), func(i int) { check(c.write(keys[i], value)) })
	<-g.delivered
}

func (g *generator) countEvents(events int) {
	if left := g.undelivered.Add(int64(-events)); left < 0 {
		log.Fatal("the watchers got more events than there were writes")
	} else if left == 0 && events > 0 {
		g.delivered <- struct{}{}
	}
}

// startProbe keeps writing an unwatched key at each member. A write that the server gives up is
// sent again, and its latency includes all attempts.
func (g *generator) startProbe() {
	var isStopped atomic.Bool
	proceed := func() bool {
		time.Sleep(probePause)
		return !isStopped.Load()
	}
	latencies := make(chan []time.Duration)
	go func() {
		latencies <- repeat(len(g.members), proceed, func(member int) {
			defer time.AfterFunc(2*patience, func() { log.Fatal("no write succeeds") }).Stop()
			for g.clients[member].write(writtenKeys[member], value) != nil {
				time.Sleep(probePause)
			}
		})
	}()
	g.stopProbe = func() []time.Duration {
		isStopped.Store(true)
		return <-latencies
	}
}
