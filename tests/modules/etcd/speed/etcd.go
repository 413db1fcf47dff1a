package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"log"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const leaseSeconds = 30

type etcdProtocol struct{ config *tls.Config }

type etcdClient struct{ *clientv3.Client }

func (p etcdProtocol) dial(address string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address},
		TLS: p.config, Logger: zap.NewNop()}))
}

func (p etcdProtocol) connect(address string) client {
	return etcdClient{p.dial(address)}
}

func (p etcdProtocol) watch(address, directory string, report func(int)) {
	c := p.dial(address)
	responses := c.Watch(c.Ctx(), directory+"/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created {
		log.Fatalf("the watch was not created: %v", first.Err())
	}
	go func() {
		for response := range responses {
			check(response.Err())
			report(len(response.Events))
		}
		log.Fatal("a watch has ended")
	}()
}

func (c etcdClient) create(key string) error {
	return c.write(key)
}

func (c etcdClient) catchUp() error {
	ctx, cancel := context.WithTimeout(c.Ctx(), patience)
	defer cancel()
	_, err := c.Get(ctx, tablets[0])
	return err
}

func (c etcdClient) read(key string) error {
	response, err := c.Get(c.Ctx(), key)
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("%s is missing", key)
	}
	return err
}

func (c etcdClient) write(key string) error {
	_, err := c.Put(c.Ctx(), key, string(value))
	return err
}

func (c etcdClient) listTablets() (int, error) {
	response, err := c.Get(c.Ctx(), tabletsDirectory+"/", clientv3.WithPrefix())
	if err != nil {
		return 0, err
	}
	return len(response.Kvs), nil
}

// As in Vitess, each lock has a lease of its own.
func (c etcdClient) lockAndUnlock(directory string) error {
	lease, err := c.Grant(c.Ctx(), leaseSeconds)
	if err != nil {
		return err
	}
	key := fmt.Sprintf("%s/%d", directory, lease.ID)
	created, err := c.Txn(c.Ctx()).If(clientv3.Compare(clientv3.Version(key), "=", 0)).
		Then(clientv3.OpPut(key, string(value), clientv3.WithLease(lease.ID))).Commit()
	if err != nil {
		return err
	}
	older, err := c.Get(c.Ctx(), directory+"/",
		append(clientv3.WithLastRev(), clientv3.WithMaxModRev(created.Header.Revision-1))...)
	if err != nil {
		return err
	}
	if !created.Succeeded || len(older.Kvs) > 0 {
		return fmt.Errorf("%s has another holder", directory)
	}
	_, err = c.Revoke(c.Ctx(), lease.ID)
	return err
}
