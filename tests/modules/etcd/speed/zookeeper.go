package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"path"
	"time"

	"github.com/z-division/go-zookeeper/zk"
)

const (
	sessionTimeout = time.Minute
	// Vitess reads this many tablet records at once by default.
	listWindow = 32

	eventXid, pingXid          int32 = -1, -2
	pingOpcode, addWatchOpcode int32 = 11, 106
	persistentRecursive        int32 = 1
)

var openACL = zk.WorldACL(zk.PermAll)

type zooKeeperProtocol struct{ config *tls.Config }

type zooKeeperClient struct{ *zk.Conn }

func (p zooKeeperProtocol) dial(address string) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, p.config)
}

func (p zooKeeperProtocol) connect(address string) client {
	connection, _, err := zk.Connect([]string{address}, sessionTimeout, zk.WithLogInfo(false),
		zk.WithDialer(func(string, string, time.Duration) (net.Conn, error) { return p.dial(address) }))
	check(err)
	return zooKeeperClient{connection}
}

func sendFrame(connection net.Conn, fields ...any) {
	var body []byte
	for _, field := range fields {
		body = must(binary.Append(body, binary.BigEndian, field))
	}
	must(connection.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)))
}

func receiveFrame(reader io.Reader) []byte {
	var length [4]byte
	must(io.ReadFull(reader, length[:]))
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	must(io.ReadFull(reader, frame))
	return frame
}

// The library has no persistent watches, so a watcher speaks the protocol itself.
func (p zooKeeperProtocol) watch(address, directory string, report func(int)) {
	connection := must(p.dial(address))
	reader := bufio.NewReader(connection)
	sendFrame(connection, struct {
		Version       int32
		LastZxid      int64
		TimeoutMs     int32
		Session       int64
		PasswordBytes int32
		Password      [16]byte
	}{TimeoutMs: int32(sessionTimeout.Milliseconds()), PasswordBytes: 16})
	receiveFrame(reader)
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

func (c zooKeeperClient) write(key string) error {
	_, err := c.Set(key, value, -1)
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
