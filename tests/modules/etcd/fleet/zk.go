package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"path"
	"strconv"
	"sync"
	"sync/atomic"
)

const (
	opCreate       = 1
	opDelete       = 2
	opGetData      = 4
	opSetData      = 5
	opPing         = 11
	opGetChildren2 = 12
	opSetWatches   = 101
	opCloseSession = -11

	eventXid            = -1
	anyVersion          = -1
	ephemeralSequential = 3
	allPermissions      = 31
	statBytes           = 68
	statVersionOffset   = 32
	readConcurrency     = 32 // the default of Vitess's --topo-read-concurrency

	errNoNode     zkError = -101
	errNodeExists zkError = -110
)

type zkError int32

func (e zkError) Error() string { return fmt.Sprint("ZooKeeper error ", int32(e)) }

// jute appends the values in ZooKeeper's encoding, in which an int has 32 bits.
func jute(out []byte, values ...any) []byte {
	for _, value := range values {
		switch v := value.(type) {
		case int:
			out = binary.BigEndian.AppendUint32(out, uint32(v))
		case string:
			out = append(jute(out, len(v)), v...)
		case []byte:
			out = append(jute(out, len(v)), v...)
		case []string:
			out = jute(out, len(v))
			for _, text := range v {
				out = jute(out, text)
			}
		default:
			out = must(binary.Append(out, binary.BigEndian, v))
		}
	}
	return out
}

func intAt(bytes []byte, offset int) int {
	return int(int32(binary.BigEndian.Uint32(bytes[offset:])))
}

type zkSession struct {
	watched    []string
	hasWatches bool
	id         int64
	password   []byte
	lastZxid   atomic.Int64
}

type zkReply struct {
	body []byte
	err  error
}

type zkLink struct {
	session    *zkSession
	connection net.Conn
	ended      chan struct{}

	mutex   sync.Mutex
	xid     int
	pending map[int]chan zkReply
}

func (s *zkSession) attach(connection net.Conn) (link, error) {
	l := &zkLink{session: s, connection: secure(connection), ended: make(chan struct{}),
		pending: map[int]chan zkReply{}}
	timeoutMs, seenZxid := int(sessionTimeout.Milliseconds()), s.lastZxid.Load()
	l.connection.Write(jute(nil, jute(nil, 0, seenZxid, timeoutMs, s.id, s.password, false)))
	answer, err := l.readFrame()
	if err != nil {
		return nil, err
	}
	s.id, s.password = int64(binary.BigEndian.Uint64(answer[8:])), answer[20:36]
	if s.id == 0 {
		count("lost", 1)
		s.hasWatches = false
		return nil, errRefused
	}
	if granted := intAt(answer, 4); granted != timeoutMs {
		log.Fatalf("the server granted a session of %d ms", granted)
	}
	go l.receive()
	if s.hasWatches {
		_, err = l.call(opSetWatches, seenZxid, s.watched, []string{}, []string{})
		return l, err
	}
	for _, watched := range s.watched {
		if _, err := l.call(opGetData, watched, true); err != nil {
			return nil, err
		}
	}
	s.hasWatches = len(s.watched) > 0
	return l, nil
}

// readFrame keeps the end of a long frame as well as its beginning, because a Stat comes last.
func (l *zkLink) readFrame() ([]byte, error) {
	length, err := readKept(l.connection, nil, 4)
	if err != nil {
		return nil, err
	}
	size := intAt(length, 0)
	if size <= keptBytes {
		return readKept(l.connection, nil, size)
	}
	frame, err := readKept(l.connection, nil, size-statBytes)
	stat := make([]byte, statBytes)
	if err == nil {
		_, err = io.ReadFull(l.connection, stat)
	}
	return append(frame, stat...), err
}

func (l *zkLink) receive() {
	defer l.connection.Close()
	defer close(l.ended)
	for {
		frame, err := l.readFrame()
		if err != nil {
			return
		}
		xid, reply := intAt(frame, 0), zkReply{body: frame[16:]}
		if xid == eventXid {
			go l.watchAgain(string(reply.body[12:]))
			continue
		}
		if zxid := int64(binary.BigEndian.Uint64(frame[4:])); zxid > l.session.lastZxid.Load() {
			l.session.lastZxid.Store(zxid)
		}
		if code := intAt(frame, 12); code != 0 {
			reply.err = zkError(code)
		}
		l.mutex.Lock()
		if replies, isAwaited := l.pending[xid]; isAwaited {
			replies <- reply
			delete(l.pending, xid)
		}
		l.mutex.Unlock()
	}
}

func (l *zkLink) watchAgain(watched string) {
	if _, err := l.call(opGetData, watched, true); err == nil {
		count(path.Base(watched), 1)
	}
}

// callAll sends the requests in one write, and returns the last reply or the first error.
func (l *zkLink) callAll(requests ...[]byte) ([]byte, error) {
	replies := make(chan zkReply, len(requests))
	var frames []byte
	l.mutex.Lock()
	for _, request := range requests {
		l.xid++
		l.pending[l.xid] = replies
		frames = append(jute(frames, 4+len(request), l.xid), request...)
	}
	l.mutex.Unlock()
	var reply zkReply
	_, reply.err = l.connection.Write(frames)
	for i := 0; i < len(requests) && reply.err == nil; i++ {
		select {
		case reply = <-replies:
		case <-l.ended:
			return nil, errClosed
		}
	}
	return reply.body, reply.err
}

func (l *zkLink) call(request ...any) ([]byte, error) { return l.callAll(jute(nil, request...)) }

// createWithParents tries the znode before its parents, as zk2 does.
func (l *zkLink) createWithParents(name string, data []byte, flags int) ([]byte, error) {
	for {
		created, err := l.call(opCreate, name, data, 1, allPermissions, "world", "anyone", flags)
		if err != errNoNode {
			return created, err
		}
		if err := l.create(path.Dir(name), nil); err != nil {
			return nil, err
		}
	}
}

func (l *zkLink) create(name string, data []byte) error {
	if _, err := l.createWithParents(name, data, 0); err != errNodeExists {
		return err
	}
	return nil
}

func (l *zkLink) get(name string) (int64, error) {
	body, err := l.call(opGetData, name, false)
	if err != nil {
		return 0, err
	}
	return int64(intAt(body, len(body)-statBytes+statVersionOffset)), nil
}

func (l *zkLink) update(name string, data []byte, version int64) error {
	_, err := l.call(opSetData, name, data, int(version))
	return err
}

var tabletReads = sync.OnceValue(func() (reads [][]byte) {
	for i := range shards() {
		reads = append(reads, jute(nil, opGetData, tabletPath(i), false))
	}
	return reads
})

func (l *zkLink) listTablets() error {
	_, err := l.call(opGetChildren2, tabletsDirectory, false)
	reads := tabletReads()
	for first := 0; first < len(reads) && err == nil; first += readConcurrency {
		_, err = l.callAll(reads[first:min(first+readConcurrency, len(reads))]...)
	}
	return err
}

func (l *zkLink) lock(directory string) (int64, error) {
	created, err := l.createWithParents(directory+"/locks/", lockRecord, ephemeralSequential)
	if err != nil {
		return 0, err
	}
	_, err = l.call(opGetChildren2, directory+"/locks", false)
	return must(strconv.ParseInt(path.Base(string(created)), 10, 64)), err
}

// unlock also deletes parents until one is not empty, as zk2 does.
func (l *zkLink) unlock(directory string, id int64) {
	for name := fmt.Sprintf("%s/locks/%010d", directory, id); ; name = path.Dir(name) {
		if _, err := l.call(opDelete, name, anyVersion); err != nil {
			return
		}
	}
}

// keepAlive awaits no reply. The server closes the connection of an expired session.
func (l *zkLink) keepAlive(int64) (bool, error) {
	const pingXid = -2
	_, err := l.connection.Write(jute(nil, jute(nil, pingXid, opPing)))
	return true, err
}

func (l *zkLink) awaitEnd() { <-l.ended }

func (l *zkLink) close() {
	l.call(opCloseSession)
	l.connection.Close()
}
