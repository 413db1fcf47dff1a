package main

import (
	"bytes"
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

const (
	tenantDirectory = "/tenant"
	// A held session or lease has the shortest timeout that all three products grant.
	heldTimeout = 4 * time.Second
)

var (
	largeValue  = bytes.Repeat([]byte("y"), 500_000)
	largeKeys   = numbered("/large/%02d", 8)
	floodedKeys = numbered(tenantDirectory+"/flooded/%04d", 1000)
	tenantKeys  = numbered(tenantDirectory+"/%06d", 100_000)
	quietKey    = "/quiet"
)

// A flood runs until its process ends.
type flood struct {
	succeeded, failed atomic.Int64
}

// fillTenant creates the keys of a flood of writes. A confined certificate suffices for that.
func (g *generator) fillTenant() {
	inParallel(len(floodedKeys), setupWorkers, func(i int) { check(g.clients[0].create(floodedKeys[i])) })
}

func (g *generator) fillForFloods(withTenant bool) {
	c := g.clients[0]
	check(c.create(quietKey))
	g.fillTenant()
	for _, key := range largeKeys {
		check(c.create(key))
		check(c.write(key, largeValue))
	}
	if withTenant {
		c.(etcdClient).putAll(tenantKeys)
	}
}

// operate runs one operation of a flood or of the quiet client.
func (g *generator) operate(operation string, connection int) error {
	c := g.clients[connection]
	switch operation {
	case "write":
		return c.write(anyOf(floodedKeys), value)
	case "quiet-write":
		return c.write(quietKey, value)
	case "large-write":
		return c.write(anyOf(largeKeys), largeValue)
	case "read":
		return c.read(anyOf(tablets))
	case "large-read":
		return c.read(anyOf(largeKeys))
	case "list":
		_, err := c.listTablets()
		return err
	case "page":
		// The server counts all keys behind the page, which are most of the directory.
		return c.(etcdClient).readPage(tenantKeys[rand.IntN(1000)], tenantDirectory)
	case "heavy-txn":
		return c.(etcdClient).putAndFindOldest(anyOf(tenantKeys), tenantDirectory)
	case "heavy-read":
		return c.(etcdClient).putAndFindOldest("", tenantDirectory)
	case "renew":
		return c.(etcdClient).renew()
	case "leak-lease":
		return c.(etcdClient).leakLease()
	case "leak-watch":
		return c.(etcdClient).leakWatch(anyOf(tenantKeys))
	case "session":
		return g.protocol.visit(g.members[connection%len(g.members)])
	}
	log.Fatalf("unknown operation %q", operation)
	return nil
}

func (g *generator) startFlood(r request) {
	p, isZooKeeper := g.protocol.(zooKeeperProtocol)
	if frames := floodRequests(r.Operation); isZooKeeper && frames != nil {
		pipelines := make([]func(), r.Connections)
		inParallel(r.Connections, setupWorkers, func(i int) {
			pipelines[i] = p.pipeline(g.members[(r.Member+i)%len(g.members)], frames, r.Window, &g.flood)
		})
		for _, run := range pipelines {
			go run()
		}
		return
	}
	g.serve(request{Action: "connect", Connections: r.Connections})
	for worker := range r.Connections * r.Window {
		go func() {
			for {
				if g.operate(r.Operation, r.Member+worker%r.Connections) == nil {
					g.flood.succeeded.Add(1)
				} else {
					g.flood.failed.Add(1)
					time.Sleep(probePause)
				}
			}
		}()
	}
}

func (g *generator) countFlood(duration time.Duration) reply {
	succeeded, failed, began := g.flood.succeeded.Load(), g.flood.failed.Load(), time.Now()
	time.Sleep(duration)
	return reply{Operations: int(g.flood.succeeded.Load() - succeeded),
		Failures: int(g.flood.failed.Load() - failed), Seconds: time.Since(began).Seconds()}
}

// runQuietly makes one request at a time, on each of its connections in turn. A request that the
// server gives up is sent again, and its latency includes all attempts.
func (g *generator) runQuietly(r request) []time.Duration {
	var latencies []time.Duration
	for end := time.Now().Add(r.duration()); len(latencies) < r.Connections || time.Now().Before(end); {
		connection := r.Member + len(latencies)%r.Connections
		if r.Operation == "list" {
			// Otherwise topod would reuse its last response.
			check(g.operate("quiet-write", connection))
		}
		// Without a pause, the requests would follow the rhythm of the server's batches.
		time.Sleep(rand.N(probePause))
		began := time.Now()
		for err := g.operate(r.Operation, connection); err != nil; {
			if time.Since(began) > 2*patience {
				log.Fatal(err)
			}
			err = g.operate(r.Operation, connection)
		}
		latencies = append(latencies, time.Since(began))
	}
	return latencies
}

func (g *generator) holdSessions(count int) {
	g.held = make([]func() bool, count)
	inParallel(count, setupWorkers, func(i int) { g.held[i] = g.protocol.hold(g.members[i%len(g.members)]) })
}

// releaseSessions returns how many of the held sessions were lost.
func (g *generator) releaseSessions() (lost int) {
	for _, release := range g.held {
		if !release() {
			lost++
		}
	}
	return lost
}
