package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"path"
	"strings"
	"time"

	"github.com/z-division/go-zookeeper/zk"
)

const (
	sessionTimeout = time.Minute
	// Vitess reads this many tablet records at once by default.
	listWindow = 32

	eventXid, pingXid            int32 = -1, -2
	pingOpcode, addWatchOpcode   int32 = 11, 106
	getDataOpcode, setDataOpcode int32 = 4, 5
	persistentRecursive          int32 = 1
)

var openACL = zk.WorldACL(zk.PermAll)

type zooKeeperProtocol struct{ config *tls.Config }

type zooKeeperClient struct{ *zk.Conn }

func (p zooKeeperProtocol) dial(address string) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, p.config)
}

func (p zooKeeperProtocol) open(address string, timeout time.Duration) zooKeeperClient {
	connection, _, err := zk.Connect([]string{address}, timeout, zk.WithLogInfo(false),
		zk.WithDialer(func(string, string, time.Duration) (net.Conn, error) { return p.dial(address) }))
	check(err)
	return zooKeeperClient{connection}
}

func (p zooKeeperProtocol) connect(address string) client {
	return p.open(address, sessionTimeout)
}

func (p zooKeeperProtocol) visit(address string) error {
	c := p.open(address, sessionTimeout)
	defer c.Close()
	return c.read(quietKey)
}

func (p zooKeeperProtocol) hold(address string) func() bool {
	c := p.open(address, heldTimeout)
	own := must(c.Create("/held-", nil, zk.FlagEphemeral|zk.FlagSequence, openACL))
	return func() bool {
		defer c.Close()
		return c.read(own) == nil
	}
}

func frameOf(fields ...any) []byte {
	var body []byte
	for _, field := range fields {
		body = must(binary.Append(body, binary.BigEndian, field))
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func sendFrame(connection net.Conn, fields ...any) {
	must(connection.Write(frameOf(fields...)))
}

func receiveFrame(reader io.Reader) []byte {
	var length [4]byte
	must(io.ReadFull(reader, length[:]))
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	must(io.ReadFull(reader, frame))
	return frame
}

func (p zooKeeperProtocol) openWithoutLibrary(address string, bufferBytes int) (net.Conn, *bufio.Reader) {
	connection := must(p.dial(address))
	reader := bufio.NewReaderSize(connection, bufferBytes)
	sendFrame(connection, struct {
		Version       int32
		LastZxid      int64
		TimeoutMs     int32
		Session       int64
		PasswordBytes int32
		Password      [16]byte
	}{TimeoutMs: int32(sessionTimeout.Milliseconds()), PasswordBytes: 16})
	receiveFrame(reader)
	return connection, reader
}

// floodRequests returns the frames of a flood's operation, if it is a single request.
func floodRequests(operation string) (frames [][]byte) {
	keys, data := map[string][]string{"write": floodedKeys, "large-write": largeKeys,
		"read": tablets, "large-read": largeKeys}[operation], value
	if operation == "large-write" {
		data = largeValue
	}
	for _, key := range keys {
		if strings.HasSuffix(operation, "read") {
			frames = append(frames, frameOf(int32(1), getDataOpcode, int32(len(key)), []byte(key), false))
		} else {
			frames = append(frames, frameOf(int32(1), setDataOpcode, int32(len(key)), []byte(key),
				int32(len(data)), data, int32(-1)))
		}
	}
	return frames
}

// pipeline opens a connection, and returns a function that keeps `window` of these requests in
// flight for ever. The library would take more CPU time than the servers, and never saturate them.
func (p zooKeeperProtocol) pipeline(address string, frames [][]byte, window int, counts *flood) func() {
	const errorOffset, headerBytes = 16, 20
	connection, reader := p.openWithoutLibrary(address, 1<<16)
	credits := make(chan int, window)
	credits <- window
	send := func() {
		var batch []byte
		for count := range credits {
			batch = batch[:0]
			for range count {
				batch = append(batch, frames[rand.IntN(len(frames))]...)
			}
			must(connection.Write(batch))
		}
	}
	return func() {
		go send()
		for replies := 1; ; replies++ {
			header := must(reader.Peek(headerBytes))
			if binary.BigEndian.Uint32(header[errorOffset:]) == 0 {
				counts.succeeded.Add(1)
			} else {
				counts.failed.Add(1)
			}
			must(reader.Discard(4 + int(binary.BigEndian.Uint32(header))))
			if reader.Buffered() < headerBytes {
				credits <- replies
				replies = 0
			}
		}
	}
}

// The library has no persistent watches, so a watcher speaks the protocol itself.
func (p zooKeeperProtocol) watch(address, directory string, report func(int)) {
	connection, reader := p.openWithoutLibrary(address, 4096)
	header := struct {
		Xid   int32
		Zxid  int64
		Error int32
	}{Xid: 1}
	sendFrame(connection, header.Xid, addWatchOpcode, int32(len(directory)), []byte(directory),
		persistentRecursive)
	must(binary.Decode(receiveFrame(reader), binary.BigEndian, &header))
	if header.Error != 0 {
		log.Fatalf("addWatch failed with error %d", header.Error)
	}
	go func() {
		for range time.Tick(sessionTimeout / 3) {
			sendFrame(connection, pingXid, pingOpcode)
		}
	}()
	go func() {
		for {
			if int32(binary.BigEndian.Uint32(receiveFrame(reader))) == eventXid {
				report(1)
			}
		}
	}()
}

func (c zooKeeperClient) create(key string) error {
	_, err := c.Create(key, value, 0, openACL)
	if err == zk.ErrNoNode {
		if err = c.create(path.Dir(key)); err == nil || err == zk.ErrNodeExists {
			_, err = c.Create(key, value, 0, openACL)
		}
	}
	return err
}

func (c zooKeeperClient) catchUp() error {
	_, err := c.Sync("/")
	return err
}

func (c zooKeeperClient) read(key string) error {
	_, _, err := c.Get(key)
	return err
}

func (c zooKeeperClient) write(key string, data []byte) error {
	_, err := c.Set(key, data, -1)
	return err
}

func (c zooKeeperClient) listTablets() (int, error) {
	names, _, err := c.Children(tabletsDirectory)
	if err != nil {
		return 0, err
	}
	failures := make([]error, len(names))
	inParallel(len(names), listWindow, func(i int) {
		failures[i] = c.read(tabletsDirectory + "/" + names[i] + "/Tablet")
	})
	return len(names), errors.Join(failures...)
}

func (c zooKeeperClient) lockAndUnlock(directory string) error {
	own, err := c.Create(directory+"/lock-", value, zk.FlagEphemeral|zk.FlagSequence, openACL)
	if err != nil {
		return err
	}
	contenders, _, err := c.Children(directory)
	if err != nil {
		return err
	}
	if len(contenders) != 1 {
		return fmt.Errorf("%s has %d contenders", directory, len(contenders))
	}
	return c.Delete(own, -1)
}
