// Command program ENDPOINTS GROUP makes calls through etcd's own
// client, and checks what they answer. ENDPOINTS are HOST:PORT, with commas between them.
package main

import (
	"bufio"
	"context"
	"fmt"
	"math/rand"
	"os"
	"strconv"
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

var input = bufio.NewReader(os.Stdin)

// askAndWait returns when the test that runs this program has carried out the request.
func askAndWait(format string, arguments ...interface{}) {
	tap.Ask(fmt.Sprintf(format, arguments...))
	tap.Ask("go on?")
	_, err := input.ReadString('\n')
	tap.Must(err, "the answer of the test")
}

// newRandom adds SEED_OFFSET to the seed, and prints the sum.
func newRandom() *rand.Rand {
	offset, _ := strconv.ParseInt(os.Getenv("SEED_OFFSET"), 10, 64)
	fmt.Fprintln(os.Stderr, "seed", seed+offset)
	return rand.New(rand.NewSource(seed + offset))
}

// checkOccurred prints how often each outcome occurred, and checks that none is missing.
func checkOccurred(counts map[string]int, outcomes ...string) {
	for _, outcome := range outcomes {
		fmt.Fprintf(os.Stderr, "%6d %s\n", counts[outcome], outcome)
		tap.Check(counts[outcome] > 0, "this outcome occurred: %s", outcome)
	}
}

func main() {
	tap.Main(map[string]func(string){
		"candidates":       checkCandidates,
		"differences":      checkDifferences,
		"directories":      checkDirectories,
		"electionfailover": checkElectionFailover,
		"elections":        checkElections,
		"expiring":         checkExpiringCandidate,
		"failover":         checkFailover,
		"leases":           checkLeases,
		"lockservice":      checkLockService,
		"history":          checkHistory,
		"locknames":        checkLockNames,
		"locks":            checkLocks,
		"newcluster":       checkNewCluster,
		"refusals":         checkRefusals,
		"replacedlock":     checkReplacedLock,
		"resuming":         checkResuming,
		"revisions":        checkRevisions,
		"watches":          checkWatches,
	})
}
