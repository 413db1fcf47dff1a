package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"sync"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	pingXid    = -2
	pingOpcode = 11
)

// The fields of ZooKeeper's ConnectResponse, which also end its ConnectRequest.
type zooKeeperSession struct {
	TimeoutMs     int32
	ID            int64
	PasswordBytes int32
	Password      [16]byte
	IsReadOnly    bool
}

func (s *zooKeeperSession) attach(connection net.Conn) (link, error) {
	s.TimeoutMs, s.PasswordBytes = int32(timeout.Milliseconds()), int32(len(s.Password))
	request := struct {
		Length, Version int32
		LastZxid        int64
		Session         zooKeeperSession
	}{Session: *s}
	request.Length = int32(binary.Size(request) - binary.Size(request.Length))
	if err := binary.Write(connection, binary.BigEndian, request); err != nil {
		return link{}, err
	}
	var response struct {
		Length, Version int32
		Session         zooKeeperSession
	}
	if err := binary.Read(connection, binary.BigEndian, &response); err != nil {
		return link{}, err
	}
	if response.Session.TimeoutMs <= 0 {
		return link{}, errExpired
	}
	if response.Session.TimeoutMs != s.TimeoutMs {
		log.Fatalf("the server granted a session of %d ms", response.Session.TimeoutMs)
	}
	*s = response.Session
	ping := func() error {
		return binary.Write(connection, binary.BigEndian, []int32{8, pingXid, pingOpcode})
	}
	pong := func() error {
		var reply struct {
			Length, Xid int32
			Zxid        int64
			Error       int32
		}
		err := binary.Read(connection, binary.BigEndian, &reply)
		if err == nil && (reply.Xid != pingXid || reply.Error != 0) {
			return fmt.Errorf("unexpected reply %+v", reply)
		}
		return err
	}
	return link{ping, pong, func() { connection.Close() }}, nil
}

type etcdLease struct {
	id int64
}

func (l *etcdLease) attach(connection net.Conn) (link, error) {
	// gRPC gets this connection once, so that it does not reconnect by itself.
	var once sync.Once
	dial := func(context.Context, string) (given net.Conn, err error) {
		err = io.EOF
		once.Do(func() { given, err = connection, nil })
		return
	}
	channel, err := grpc.Dial(connection.RemoteAddr().String(), grpc.WithInsecure(),
		grpc.WithContextDialer(dial))
	if err != nil {
		return link{}, err
	}
	leases := pb.NewLeaseClient(channel)
	if l.id == 0 {
		granted, err := leases.LeaseGrant(context.Background(),
			&pb.LeaseGrantRequest{TTL: int64(timeout.Seconds())})
		if err != nil {
			channel.Close()
			return link{}, err
		}
		if granted.TTL != int64(timeout.Seconds()) {
			log.Fatalf("the server granted a lease of %d s", granted.TTL)
		}
		l.id = granted.ID
	}
	stream, err := leases.LeaseKeepAlive(context.Background())
	if err != nil {
		channel.Close()
		return link{}, err
	}
	ping := func() error { return stream.Send(&pb.LeaseKeepAliveRequest{ID: l.id}) }
	pong := func() error {
		reply, err := stream.Recv()
		if err == nil && reply.TTL <= 0 {
			return errExpired
		}
		return err
	}
	return link{ping, pong, func() { channel.Close() }}, nil
}
