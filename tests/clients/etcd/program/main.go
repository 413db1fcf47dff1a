// Command program ENDPOINTS GROUP makes the calls of Vitess's etcd2 plug-in through etcd's own
// client, and checks what they answer. ENDPOINTS are HOST:PORT, with commas between them.
package main

import (
	"context"
	"strings"
	"time"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.uber.org/zap"
)

// What Vitess allows an operation.
const operationTimeout = 15 * time.Second

func connect(endpoints string) *clientv3.Client {
	silent := zap.NewProductionConfig() // what it would log is checked here
	silent.Level.SetLevel(zap.FatalLevel)
	client, err := clientv3.New(clientv3.Config{
		Endpoints: strings.Split(endpoints, ","),
		// So long it also waits for the first renewal of a lease.
		DialTimeout: tap.Deadline,
		LogConfig:   &silent,
	})
	tap.Must(err, "clientv3.New")
	return client
}

func soon() context.Context {
	// The program is short-lived: what is left ends with it.
	ctx, _ := context.WithTimeout(context.Background(), operationTimeout) //nolint:govet
	return ctx
}

func main() {
	tap.Main(map[string]func(string){
		"differences": checkDifferences,
		"directories": checkDirectories,
		"failover":    checkFailover,
		"files":       checkFiles,
		"leases":      checkLeases,
		"lockservice": checkLockService,
		"locks":       checkLocks,
		"refusals":    checkRefusals,
		"resuming":    checkResuming,
		"watches":     checkWatches,
	})
}
