// This program holds etcd's Go client for tests/clients/programs, where driver.py describes its
// protocol. It takes the connection flags of etcdctl.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sort"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// The test has a deadline for each command.
var ctx = context.Background()

type driver struct {
	client  *clientv3.Client
	watched clientv3.WatchChan
	events  []*clientv3.Event
	stream  clientv3.GetStreamChan
	first   clientv3.RangeStreamResponse
}

func connect() (*clientv3.Client, error) {
	var files transport.TLSInfo
	var config clientv3.Config
	endpoints := flag.String("endpoints", "", "the addresses, separated by commas")
	flag.StringVar(&files.TrustedCAFile, "cacert", "", "the file of the CA")
	flag.StringVar(&files.CertFile, "cert", "", "the file of the certificate")
	flag.StringVar(&files.KeyFile, "key", "", "the file of the key")
	flag.DurationVar(&config.AutoSyncInterval, "auto-sync", 0, "how often to read the member list")
	flag.Parse()
	config.Endpoints = strings.Split(*endpoints, ",")
	if !files.Empty() {
		var err error
		if config.TLS, err = files.ClientConfig(); err != nil {
			return nil, err
		}
	}
	return clientv3.New(config)
}

func (d *driver) execute(command string, words []string) (string, error) {
	switch command {
	case "endpoints":
		endpoints := d.client.Endpoints()
		sort.Strings(endpoints)
		return strings.Join(endpoints, ","), nil
	case "put":
		_, err := d.client.Put(ctx, words[0], words[1])
		return "", err
	case "delete":
		_, err := d.client.Delete(ctx, words[0])
		return "", err
	case "get":
		return d.get(words[0])
	case "watchPrefix":
		return "", d.watch(words[0], clientv3.WithPrefix())
	case "watchWithPrevKV":
		return "", d.watch(words[0], clientv3.WithPrevKV())
	case "nextEvent":
		return d.nextEvent()
	case "awaitVersion":
		return d.awaitVersion(words[0]), nil
	case "fill":
		return "", d.fill(words[0], words[1], words[2])
	case "keepWriting":
		return "", d.keepWriting(words)
	case "openStream":
		return "", d.openStream(words[0])
	case "streamAtOnce":
		return "", d.streamAtOnce(words[0], words[1])
	case "finishStream":
		return "", d.finishStream(words[0])
	}
	return "", fmt.Errorf("unknown command %q", command)
}

func (d *driver) get(key string) (string, error) {
	response, err := d.client.Get(ctx, key)
	if err != nil || len(response.Kvs) == 0 {
		return "", err
	}
	return fmt.Sprintf("%s, version %d", response.Kvs[0].Value, response.Kvs[0].Version), nil
}

func main() {
	client, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	d := driver{client: client}
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		words := strings.Split(commands.Text(), "\t")
		if result, err := d.execute(words[0], words[1:]); err != nil {
			fmt.Printf("failed %q\n", err)
		} else {
			fmt.Println("ok", result)
		}
	}
}
