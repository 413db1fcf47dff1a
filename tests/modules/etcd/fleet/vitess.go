package main

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	globalRoot       = "/vitess/global"
	cellRoot         = "/vitess/zone1"
	tabletsDirectory = cellRoot + "/tablets"
	vschemaPath      = globalRoot + "/keyspaces/ks0/VSchema"
	srvVSchemaPath   = cellRoot + "/SrvVSchema"

	cells        = 3 // Each shard has one tablet in each cell.
	keyspaces    = 4
	heldLocks    = 100
	reparents    = 100
	vschemaBytes = 500_000

	globalReadPeriod = time.Second * 10 / 12
	cellReadPeriod   = time.Second * 10 / 8
	listPeriod       = time.Minute
	lockPeriod       = time.Second / 20

	setupWidth     = 48
	reconnectPause = time.Second
	finalPatience  = 15 * time.Second
)

var shardRecord, tabletRecord, lockRecord = record(30), record(100), record(150)

func record(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

func shards() int { return (*tablets + cells - 1) / cells }

func shardDirectory(shard int) string {
	shard %= shards()
	return fmt.Sprintf("%s/keyspaces/ks%d/shards/%d", globalRoot, shard%keyspaces, shard)
}

func shardPath(shard int) string { return shardDirectory(shard) + "/Shard" }

// tabletPath names the shard's tablet in this cell.
func tabletPath(shard int) string {
	return fmt.Sprintf("%s/zone1-%010d/Tablet", tabletsDirectory, shard%shards())
}

func srvKeyspacePath(shard int) string {
	return fmt.Sprintf("%s/keyspaces/ks%d/SrvKeyspace", cellRoot, shard%keyspaces)
}

func vtgateWatches() []string {
	watched := []string{srvVSchemaPath}
	for keyspace := range keyspaces {
		watched = append(watched, srvKeyspacePath(keyspace))
	}
	return watched
}

func populate() func(string) any {
	c := newClient(0, retryPause)
	create := func(path string, data []byte) {
		c.do(func(l link) error { return l.create(path, data) })
	}
	for _, path := range append(vtgateWatches(), vschemaPath) {
		create(path, record(1000))
	}
	forEach(shards(), setupWidth, func(shard int) {
		create(shardPath(shard), shardRecord)
		create(tabletPath(shard), tabletRecord)
	})
	return func(string) any { return nil }
}

// updateShard calls whileLocked after the update.
func updateShard(c *client, shard int, whileLocked func()) {
	id := c.lock(shardDirectory(shard))
	c.update(shardPath(shard), shardRecord)
	whileLocked()
	c.link().unlock(shardDirectory(shard), id)
}

// warm answers each command with the rates of the fleet's kinds of work, each done at full speed.
func warm() func(string) any {
	const duration = time.Second
	clients := make([]*client, 12)
	for i := range clients {
		clients[i] = newClient(i, retryPause, shardPath(i))
	}
	loads := map[string]func(int){
		"reads": func(i int) { clients[i].read(shardPath(i)) },
		"lists": func(i int) { clients[i].do(link.listTablets) },
		"locks": func(i int) { updateShard(clients[i], i, func() {}) },
		"connections": func(i int) {
			if l, err := connect(newSession(srvKeyspacePath(i)), i); err == nil {
				l.close()
			}
		},
	}
	return func(string) any {
		rates := map[string]float64{}
		for _, name := range slices.Sorted(maps.Keys(loads)) {
			var done atomic.Int64
			began := time.Now()
			forEach(len(clients), len(clients), func(i int) {
				for ; time.Since(began) < duration; done.Add(1) {
					loads[name](i)
				}
			})
			rates[name] = float64(done.Load()) / time.Since(began).Seconds()
		}
		return rates
	}
}

// A fleet has the tablets, the vtgates and the holders of locks.
type fleet struct {
	begun  chan struct{}
	mutex  sync.Mutex
	checks []func() // Each returns once a client is served.
}

func (f *fleet) addCheck(check func()) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.checks = append(f.checks, check)
}

func (f *fleet) connect(member int, watched ...string) *client {
	c := newClient(member, reconnectPause, watched...)
	f.addCheck(func() { c.read(shardPath(0)) })
	return c
}

func (f *fleet) repeat(counter string, period time.Duration, work func()) {
	go func() {
		<-f.begun
		every(period, func() { work(); count(counter, 1) })
	}()
}

func (f *fleet) addTablet(number int) {
	shard, cell := number/cells, number%cells
	isPrimary, member := cell == shard%cells, shard/cells
	if isPrimary {
		c := f.connect(member, shardPath(shard))
		f.repeat("reads", globalReadPeriod, func() { c.read(shardPath(shard)) })
	} else {
		f.connect(member)
	}
	if cell == 0 {
		c := f.connect(member, srvKeyspacePath(shard))
		if isPrimary {
			f.repeat("reads", cellReadPeriod, func() { c.read(tabletPath(shard)) })
		}
	}
}

func (f *fleet) addVtgate(number int) {
	f.connect(number)
	c := f.connect(number, vtgateWatches()...)
	f.repeat("lists", listPeriod, func() { c.do(link.listTablets) })
}

func (f *fleet) addHolder(number int) {
	c := newClient(number, reconnectPause)
	id := c.lock(fmt.Sprintf("%s/internal/named_locks/%d", globalRoot, number))
	countLoss := sync.OnceFunc(func() { count("lost", 1) })
	renew := func() {
		c.do(func(l link) error {
			isAlive, err := l.keepAlive(id)
			if err == nil && !isAlive {
				countLoss()
			}
			return err
		})
	}
	go every(sessionTimeout/3, renew)
	f.addCheck(renew)
}

// processes begins its reads with the first command. Every command returns the counters, and "end"
// first checks that every client is still served.
func processes() func(string) any {
	f := &fleet{begun: make(chan struct{})}
	forEach(*tablets, setupWidth, f.addTablet)
	forEach(*vtgates, setupWidth, f.addVtgate)
	forEach(heldLocks, setupWidth, f.addHolder)
	begin := sync.OnceFunc(func() { close(f.begun) })
	return func(command string) any {
		if begin(); command == "end" {
			var group sync.WaitGroup
			count("unserved", len(f.checks))
			for _, check := range f.checks {
				group.Go(func() { check(); count("unserved", -1) })
			}
			waitAtMost(finalPatience, &group)
		}
		return counted()
	}
}

// An operator locks and updates one shard after another, through each member in turn.
type operator struct {
	clients []*client
	running sync.WaitGroup

	mutex     sync.Mutex
	phase     string
	shard     int
	latencies map[string][]float64 // in seconds; 0 until the work is done
}

// measure needs the mutex. It counts from the time at which the work was due, so that a stall
// shows in every sample that it delays.
func (o *operator) measure(series string, due time.Time, updatesTablet bool) {
	o.shard++
	shard, c, index := o.shard, o.clients[o.shard%len(o.clients)], len(o.latencies[series])
	o.latencies[series] = append(o.latencies[series], 0)
	o.running.Go(func() {
		updateShard(c, shard, func() {
			if updatesTablet {
				c.update(tabletPath(shard), tabletRecord)
			}
			o.mutex.Lock()
			defer o.mutex.Unlock()
			o.latencies[series][index] = time.Since(due).Seconds()
		})
	})
}

func (o *operator) sample() {
	for due := time.Now(); ; due = due.Add(lockPeriod) {
		time.Sleep(time.Until(due))
		o.mutex.Lock()
		if o.phase != "" && o.phase != "end" {
			o.measure(o.phase, due, false)
		}
		o.mutex.Unlock()
	}
}

func (o *operator) beginPhase(phase string) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.phase = phase
	if phase == "reparents" {
		for range reparents {
			o.measure("burst", time.Now(), true)
		}
	}
}

// locks takes the names of phases as its commands. "end" returns the latencies of each phase.
func locks() func(string) any {
	o := &operator{latencies: map[string][]float64{}}
	for member := range members {
		o.clients = append(o.clients, newClient(member, retryPause))
	}
	vschemaWriter, vschema := newClient(1, retryPause), record(vschemaBytes)
	go o.sample()
	return func(phase string) any {
		switch o.beginPhase(phase); phase {
		case "vschema":
			o.running.Go(func() {
				vschemaWriter.update(vschemaPath, vschema)
				vschemaWriter.update(srvVSchemaPath, vschema)
			})
		case "end":
			waitAtMost(finalPatience, &o.running)
			o.mutex.Lock() // It stays locked, so that late samples cannot change the answer.
			return map[string]any{"latencies": o.latencies, "counters": counted()}
		}
		return nil
	}
}
