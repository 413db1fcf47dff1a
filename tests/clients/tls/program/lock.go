package main

import (
	"fmt"
	"os"
	"os/signal"

	"../../go_client/tap"
	"github.com/samuel/go-zookeeper/zk"
)

// holdLock behaves like `etcdctl lock`: it prints the path once it holds the lock, and releases the
// lock at SIGINT.
func holdLock(connection *zk.Conn, path string) {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	lock := zk.NewLock(connection, path, zk.WorldACL(zk.PermAll))
	tap.Must(lock.Lock(), "Lock")
	fmt.Println(path)
	<-interrupted
	tap.Must(lock.Unlock(), "Unlock")
}
