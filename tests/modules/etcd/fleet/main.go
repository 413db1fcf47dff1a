// Command fleet imitates the processes of a large Vitess. tests/compare/compare_fleet.py runs it,
// and describes the model.
//
//	fleet [flags] populate|warm|processes|proxies|locks ADDRESS...
//
// Each role prints a line of JSON when it is ready, and another for each line of its input. It
// ends with its input.
package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"log"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"
)

var (
	tablets   = flag.Int("tablets", 5000, "the number of tablets")
	vtgates   = flag.Int("vtgates", 500, "the number of vtgates")
	usesEtcd  = flag.Bool("etcd", false, "imitate the plug-in etcd2 instead of zk2")
	isProxied = flag.Bool("proxied", false, "probe a member before connecting, as a proxy does")

	members   []string
	tlsConfig *tls.Config

	counters     = map[string]int{}
	countersLock sync.Mutex
)

func count(name string, change int) {
	countersLock.Lock()
	defer countersLock.Unlock()
	counters[name] += change
}

func counted() map[string]int {
	countersLock.Lock()
	defer countersLock.Unlock()
	return maps.Clone(counters)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// forEach calls work for 0 to total-1, with at most width calls at a time.
func forEach(total, width int, work func(int)) {
	var group sync.WaitGroup
	for first := range width {
		group.Go(func() {
			for i := first; i < total; i += width {
				work(i)
			}
		})
	}
	group.Wait()
}

// every repeats work from a random moment on. It skips the periods that slow work has missed.
func every(period time.Duration, work func()) {
	time.Sleep(rand.N(period))
	for ticks := time.Tick(period); ; <-ticks {
		work()
	}
}

func waitAtMost(patience time.Duration, group *sync.WaitGroup) {
	done := make(chan struct{})
	go func() { group.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(patience):
	}
}

// A role sets itself up, and returns the function that answers its commands.
type role func() func(command string) any

func main() {
	ca := flag.String("ca", "", "the certificate of the authority")
	certificate := flag.String("certificate", "", "the client's certificate")
	key := flag.String("key", "", "the client's key")
	group := flag.Int("group", int(tls.X25519), "the IANA number of the key exchange group")
	flag.Parse()
	setUp := map[string]role{"populate": populate, "warm": warm, "processes": processes,
		"proxies": proxies, "locks": locks}[flag.Arg(0)]
	if setUp == nil || flag.NArg() < 2 {
		log.Fatal("expected a role and the addresses of the members")
	}
	members = flag.Args()[1:]
	tlsConfig = &tls.Config{
		RootCAs:          x509.NewCertPool(),
		Certificates:     []tls.Certificate{must(tls.LoadX509KeyPair(*certificate, *key))},
		CurvePreferences: []tls.CurveID{tls.CurveID(*group)},
	}
	tlsConfig.RootCAs.AppendCertsFromPEM(must(os.ReadFile(*ca)))
	// Spinning threads and frequent garbage collections would take CPU time from the servers.
	runtime.GOMAXPROCS(max(1, runtime.GOMAXPROCS(0)/2))
	debug.SetGCPercent(300)

	commands := make(chan string)
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			commands <- lines.Text()
		}
		os.Exit(0)
	}()
	answer := setUp()
	runtime.GC()
	for result := any("ready"); ; result = answer(<-commands) {
		must(os.Stdout.Write(append(must(json.Marshal(result)), '\n')))
	}
}
