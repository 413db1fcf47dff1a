package main

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// These follow probe.cc and cluster.cc in tools/ctl/proxy.
const (
	probeInterval      = 500 * time.Millisecond
	probeTimeout       = 10 * time.Second
	silence            = 400 * time.Millisecond
	grace              = 100 * time.Millisecond
	handshakeSpacing   = 100 * time.Millisecond
	polledViewInterval = 5 * time.Second
	viewInterval       = time.Minute

	statusField, viewHashField               = 1, 2
	statusServing                            = 1
	withDeploymentField, hidesAddressesField = 1000, 1001
	registryField                            = 1001
)

// Proxies ignore silence until the measurement begins, because the setup saturates the machine.
var hasBegun atomic.Bool

// Real proxies have their own machines. Here, thousands of dials and handshakes at once would keep
// the heartbeats of all other proxies unread for seconds.
var setupSlots = make(chan struct{}, 64)

func inSlot[T any](ctx context.Context, work func() (T, error)) (none T, err error) {
	select {
	case setupSlots <- struct{}{}:
		defer func() { <-setupSlots }()
		return work()
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// silentFor asks the kernel, so that this program's own backlog does not look like silence.
func silentFor(connection net.Conn) time.Duration {
	duration := probeTimeout
	must(connection.(*net.TCPConn).SyscallConn()).Control(func(socket uintptr) {
		info := must(unix.GetsockoptTCPInfo(int(socket), unix.IPPROTO_TCP, unix.TCP_INFO))
		duration = time.Duration(info.Last_data_recv) * time.Millisecond
	})
	return duration
}

func pauseAfter(since time.Time) time.Duration {
	return min(max(time.Since(since)/8, retryPause), time.Second)
}

// A probe is a proxy's own connection to one member.
type probe struct {
	*channel
	report func(isServing bool)
	viewed time.Time
}

// runProbe reports the member's health until the connection or the context ends.
func runProbe(ctx context.Context, address string, awaitTurn func(), report func(net.Conn, bool)) {
	connection, err := inSlot(ctx, func() (net.Conn, error) { return dial(address) })
	if err != nil {
		return
	}
	defer connection.Close()
	defer context.AfterFunc(ctx, func() { connection.Close() })()
	if awaitTurn(); ctx.Err() != nil {
		return
	}
	p := probe{report: func(isServing bool) {
		connection.SetReadDeadline(time.Now().Add(probeTimeout))
		report(connection, isServing)
	}}
	p.channel, err = inSlot(ctx, func() (*channel, error) {
		connection.SetReadDeadline(time.Now().Add(probeTimeout))
		return newChannel(connection, defaultWindow)
	})
	if err == nil && p.awaitServing() && ctx.Err() == nil {
		p.followHeartbeats()
		p.poll()
	}
}

func (p *probe) poll() {
	// Polling begins with the measurement, at a random moment, so that it does not slow the setup.
	for pause := rand.N(probeInterval); ; pause = probeInterval {
		select {
		case <-p.ended:
			return
		case <-time.After(pause):
		}
		if !hasBegun.Load() {
			p.viewed = time.Now().Add(-rand.N(polledViewInterval))
			p.report(true)
		} else if !p.awaitServing() {
			return
		}
	}
}

// isServing waits until the member serves, or the probe fails.
func isServing(address string) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	runProbe(ctx, address, func() {}, func(_ net.Conn, isServing bool) {
		if isServing {
			cancel()
		}
	})
	return ctx.Err() != nil
}

func (p *probe) awaitServing() bool {
	for began := time.Now(); ; time.Sleep(pauseAfter(began)) {
		answer, err := p.call("/grpc.health.v1.Health/Check", nil)
		if err != nil {
			return false
		}
		count("checks", 1)
		isServing := lookUp(answer, statusField) == statusServing &&
			(time.Since(p.viewed) < polledViewInterval || p.readView())
		if p.report(isServing); isServing {
			return true
		}
	}
}

func (p *probe) readView() bool {
	var request []byte
	for _, field := range []protowire.Number{withDeploymentField, hidesAddressesField} {
		request = append(protowire.AppendTag(request, field, protowire.VarintType), 1)
	}
	list, err := p.call("/etcdserverpb.Cluster/MemberList", request)
	if err != nil {
		return false
	}
	if lookUp(list, registryField) > 0 {
		p.call("/etcdserverpb.KV/Range", must(proto.Marshal(&pb.RangeRequest{Serializable: true,
			Key: []byte(globalRoot + "/cells/"), RangeEnd: []byte(globalRoot + "/cells0")})))
	}
	count("views", 1)
	p.viewed = time.Now()
	return true
}

// followHeartbeats returns when the member ends the call.
func (p *probe) followHeartbeats() {
	heartbeats, handle := queue(16)
	p.begin("/topod.Proxy/Heartbeats", true, handle, nil)
	// Real proxies have started at different times, so their views are not all due together.
	viewDue := time.Now().Add(rand.N(viewInterval))
	heartbeat := <-heartbeats
	for known := lookUp(heartbeat, viewHashField); heartbeat != nil; heartbeat = <-heartbeats {
		count("heartbeats", 1)
		isServing := lookUp(heartbeat, statusField) == statusServing
		p.report(isServing)
		hash := lookUp(heartbeat, viewHashField)
		if isServing && (hash != known || time.Now().After(viewDue)) && p.readView() {
			known, viewDue = hash, time.Now().Add(viewInterval)
		}
	}
}

// A proxy probes its member, and searches for another one when that falls silent.
type proxy struct {
	mutex         sync.Mutex
	probes        map[int]context.CancelFunc
	member        int
	serving       net.Conn // to the member, if its last word was "serving"
	timer         *time.Timer
	heard         time.Time
	searchBegan   time.Time // zero while the member is healthy
	nextHandshake time.Time
	setReady      func()
}

// startProxy returns once the proxy has a healthy member.
func startProxy(member int) {
	ready := make(chan struct{})
	p := &proxy{probes: map[int]context.CancelFunc{}, member: member % len(members),
		setReady: sync.OnceFunc(func() { close(ready) })}
	p.locked(context.Background(), func() {
		p.timer = time.AfterFunc(probeTimeout, func() { p.locked(context.Background(), p.search) })
		p.startProbe(p.member)
	})
	<-ready
}

// locked does nothing for a probe that has been cancelled.
func (p *proxy) locked(ctx context.Context, work func()) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if ctx.Err() == nil {
		work()
	}
}

func (p *proxy) search() {
	if !hasBegun.Load() && len(p.probes) > 0 {
		p.timer.Reset(probeInterval)
		return
	}
	if p.serving != nil {
		if left := probeInterval + silence - silentFor(p.serving); left > 0 {
			p.timer.Reset(left)
			return
		}
	}
	if p.searchBegan.IsZero() {
		p.searchBegan = time.Now()
		count("searches", 1)
	}
	for _, member := range rand.Perm(len(members)) {
		if p.probes[member] == nil {
			p.startProbe(member)
		}
	}
	p.timer.Reset(2 * pauseAfter(p.searchBegan))
}

func (p *proxy) startProbe(member int) {
	ctx, cancel := context.WithCancel(context.Background())
	p.probes[member] = cancel
	awaitTurn := func() {
		var wait time.Duration
		p.locked(ctx, func() {
			if member != p.member {
				wait = max(0, time.Until(p.nextHandshake))
				p.nextHandshake = time.Now().Add(wait + handshakeSpacing)
			}
		})
		time.Sleep(wait)
	}
	go func() {
		runProbe(ctx, members[member], awaitTurn, func(connection net.Conn, isServing bool) {
			p.locked(ctx, func() { p.answered(ctx, member, connection, isServing) })
		})
		p.locked(ctx, func() { p.failed(member) })
	}()
}

func (p *proxy) answered(ctx context.Context, member int, connection net.Conn, isServing bool) {
	if member == p.member {
		p.heard, p.serving = time.Now(), nil
	}
	if isServing && (member == p.member || time.Since(p.heard) > silence) {
		p.choose(member, connection)
	} else if isServing {
		time.AfterFunc(grace, func() { p.locked(ctx, func() { p.choose(member, connection) }) })
	}
}

func (p *proxy) choose(member int, connection net.Conn) {
	for other, cancel := range p.probes {
		if other != member {
			cancel()
			delete(p.probes, other)
		}
	}
	p.member, p.serving, p.heard, p.searchBegan = member, connection, time.Now(), time.Time{}
	p.timer.Reset(probeInterval + silence)
	p.setReady()
}

func (p *proxy) failed(member int) {
	p.probes[member]()
	delete(p.probes, member)
	if member == p.member {
		p.heard, p.serving = time.Now(), nil
	}
	if p.searchBegan.IsZero() {
		p.search()
	}
}

// proxies runs the probes of one proxy for each process. Every command returns the counters.
func proxies() func(string) any {
	forEach(*tablets+*vtgates, setupWidth, startProxy)
	return func(string) any {
		hasBegun.Store(true)
		return counted()
	}
}
