package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"log"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	leaseSeconds = 30
	// This is the default limit of both products.
	txnOperationsMax = 128
)

type etcdProtocol struct{ config *tls.Config }

type etcdClient struct {
	*clientv3.Client
	// lease returns the lease that `renew` renews, and grants it at the first call.
	lease func() clientv3.LeaseID
}

func (p etcdProtocol) dial(address string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address},
		TLS: p.config, Logger: zap.NewNop()}))
}

func (p etcdProtocol) connect(address string) client {
	c := p.dial(address)
	return etcdClient{c, sync.OnceValue(func() clientv3.LeaseID { return must(c.Grant(c.Ctx(), 3600)).ID })}
}

func (p etcdProtocol) visit(address string) error {
	c := p.dial(address)
	defer c.Close()
	lease, err := c.Grant(c.Ctx(), leaseSeconds)
	if err == nil {
		_, err = c.Revoke(c.Ctx(), lease.ID)
	}
	return err
}

func (p etcdProtocol) hold(address string) func() bool {
	c := p.dial(address)
	lease := must(c.Grant(c.Ctx(), int64(heldTimeout.Seconds()))).ID
	renewals := must(c.KeepAlive(c.Ctx(), lease))
	go func() {
		for range renewals {
		}
	}()
	return func() bool {
		defer c.Close()
		_, err := c.Revoke(c.Ctx(), lease)
		return err == nil
	}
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
	return c.write(key, value)
}

func (c etcdClient) catchUp() error {
	ctx, cancel := context.WithTimeout(c.Ctx(), patience)
	defer cancel()
	_, err := c.Get(ctx, floodedKeys[0])
	return err
}

func (c etcdClient) read(key string) error {
	response, err := c.Get(c.Ctx(), key)
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("%s is missing", key)
	}
	return err
}

func (c etcdClient) write(key string, data []byte) error {
	_, err := c.Put(c.Ctx(), key, string(data))
	return err
}

func (c etcdClient) putAll(keys []string) {
	for some := range slices.Chunk(keys, txnOperationsMax) {
		var puts []clientv3.Op
		for _, key := range some {
			puts = append(puts, clientv3.OpPut(key, string(value)))
		}
		must(c.Txn(c.Ctx()).Then(puts...).Commit())
	}
}

func (c etcdClient) readPage(from, directory string) error {
	_, err := c.Get(c.Ctx(), from, clientv3.WithRange(directory+"0"), clientv3.WithLimit(10))
	return err
}

// putAndFindOldest is the transaction of etcd's lock recipe. Without a key, it only reads.
func (c etcdClient) putAndFindOldest(key, directory string) error {
	operations := []clientv3.Op{clientv3.OpGet(directory+"/", clientv3.WithFirstCreate()...)}
	if key != "" {
		operations = slices.Insert(operations, 0, clientv3.OpPut(key, string(value)))
	}
	_, err := c.Txn(c.Ctx()).Then(operations...).Commit()
	return err
}

func (c etcdClient) leakLease() error {
	_, err := c.Grant(c.Ctx(), 3600)
	return err
}

func (c etcdClient) leakWatch(key string) error {
	if first := <-c.Watch(c.Ctx(), key, clientv3.WithCreatedNotify()); !first.Created || first.Canceled {
		return fmt.Errorf("the watch was not created: %v", first.Err())
	}
	return nil
}

func (c etcdClient) renew() error {
	_, err := c.KeepAliveOnce(c.Ctx(), c.lease())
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
