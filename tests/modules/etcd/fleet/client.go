package main

import (
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

const (
	sessionTimeout = 30 * time.Second
	connectTimeout = sessionTimeout * 2 / 3
	retryPause     = 50 * time.Millisecond
	// Only the beginning of a long answer is kept, so that lists and VSchemas cost little.
	keptBytes = 4096
)

var (
	errClosed  = errors.New("the connection is closed")
	errRefused = errors.New("the request was refused")
)

// A link makes the requests of one of Vitess's plug-ins, on one connection.
type link interface {
	create(path string, data []byte) error
	get(path string) (version int64, err error)
	update(path string, data []byte, version int64) error
	listTablets() error
	// Nobody competes for a lock, so lock reads the queue but never waits in it.
	lock(directory string) (id int64, err error)
	unlock(directory string, id int64)
	// keepAlive renews the session, or else the lease of this lock unless id is 0.
	keepAlive(id int64) (isAlive bool, err error)
	awaitEnd()
	close()
}

// A session has what outlives a connection. attach sets its watches, or restores them.
type session interface {
	attach(connection net.Conn) (link, error)
}

func newSession(watched ...string) session {
	if *usesEtcd {
		return newEtcdSession(watched)
	}
	return &zkSession{watched: watched, password: make([]byte, 16)}
}

func dial(address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: probeTimeout / 3, KeepAlive: -1}).Dial("tcp", address)
}

func secure(connection net.Conn, protocols ...string) net.Conn {
	config := tlsConfig.Clone()
	config.ServerName = connection.RemoteAddr().(*net.TCPAddr).IP.String()
	config.NextProtos = protocols
	return tls.Client(connection, config)
}

// readKept reads size bytes, and appends them to kept until that has keptBytes.
func readKept(reader io.Reader, kept []byte, size int) ([]byte, error) {
	wanted := min(size, keptBytes-len(kept))
	kept = append(kept, make([]byte, wanted)...)
	_, err := io.ReadFull(reader, kept[len(kept)-wanted:])
	if err == nil && size > wanted {
		_, err = io.CopyN(io.Discard, reader, int64(size-wanted))
	}
	return kept, err
}

func connect(s session, member int) (link, error) {
	address := members[member%len(members)]
	if *isProxied && !isServing(address) {
		return nil, errRefused
	}
	connection, err := dial(address)
	if err != nil {
		return nil, err
	}
	connection.SetDeadline(time.Now().Add(connectTimeout))
	attached, err := s.attach(connection)
	if err != nil {
		connection.Close()
		return nil, err
	}
	connection.SetDeadline(time.Time{})
	return attached, nil
}

// A client keeps a session connected to some member.
type client struct {
	connecting sync.RWMutex
	current    link
}

// newClient returns once it is connected. After a failed attempt, it pauses for up to maxPause.
func newClient(member int, maxPause time.Duration, watched ...string) *client {
	c, s := &client{}, newSession(watched...)
	moveOn := func() { member += 1 + rand.N(max(1, len(members)-1)) }
	reconnect := func() {
		c.connecting.Lock()
		defer c.connecting.Unlock()
		for ; ; moveOn() {
			var err error
			if c.current, err = connect(s, member); err == nil {
				return
			}
			time.Sleep(rand.N(maxPause))
		}
	}
	reconnect()
	go func() {
		for {
			c.current.awaitEnd()
			count("dropped", 1)
			moveOn()
			reconnect()
		}
	}()
	go every(sessionTimeout/3, func() { c.link().keepAlive(0) })
	return c
}

func (c *client) link() link {
	c.connecting.RLock()
	defer c.connecting.RUnlock()
	return c.current
}

// do repeats the requests until they succeed.
func (c *client) do(requests func(link) error) {
	for requests(c.link()) != nil {
		time.Sleep(retryPause)
	}
}

func (c *client) read(path string) {
	c.do(func(l link) error { _, err := l.get(path); return err })
}

func (c *client) update(path string, data []byte) {
	c.do(func(l link) error {
		version, err := l.get(path)
		if err != nil {
			return err
		}
		return l.update(path, data, version)
	})
}

func (c *client) lock(directory string) (id int64) {
	c.do(func(l link) (err error) { id, err = l.lock(directory); return })
	return id
}
