// Command speed generates the loads of `tools/compare speed` and `tools/compare neighbors`. Its
// arguments are the TLS addresses of the members. It reads one JSON request after another from
// standard input, and answers each with a line of JSON. Connections stay open between requests, so
// that no handshake is measured. A failed operation ends the program, unless it belongs to a flood.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"time"
)

const (
	// No load may outlast its requested time by more than this.
	patience = 45 * time.Second
	// The generator shares the cores with the servers, so it collects garbage rarely.
	gcPercent = 400
)

var (
	usesEtcd    = flag.Bool("etcd", false, "use the etcd API instead of ZooKeeper's protocol")
	group       = flag.Uint("group", uint(tls.X25519), "IANA number of the key exchange group")
	caFile      = flag.String("ca", "", "PEM file of the CA")
	certificate = flag.String("certificate", "", "PEM file of the client certificate")
	keyFile     = flag.String("key", "", "PEM file of its key")
)

type request struct {
	Action      string
	Operation   string // of a flood or of the quiet client
	Connections int
	Window      int // operations in flight on each connection
	Member      int // of the first connection; the others go to the following members in turn
	Seconds     float64
}

func (r request) duration() time.Duration {
	return time.Duration(r.Seconds * float64(time.Second))
}

type reply struct {
	Operations int     `json:"operations"`
	Failures   int     `json:"failures"`
	Seconds    float64 `json:"seconds"`
	Mean       float64 `json:"mean_s"`
	Median     float64 `json:"median_s"`
	Longest    float64 `json:"longest_s"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func tlsConfig() *tls.Config {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(must(os.ReadFile(*caFile))) {
		log.Fatalf("no CA in %s", *caFile)
	}
	return &tls.Config{RootCAs: roots, CurvePreferences: []tls.CurveID{tls.CurveID(*group)},
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(*certificate, *keyFile))}}
}

func summarize(latencies []time.Duration, took time.Duration) reply {
	count := len(latencies)
	if count == 0 {
		return reply{}
	}
	slices.Sort(latencies)
	var sum time.Duration
	for _, latency := range latencies {
		sum += latency
	}
	return reply{Operations: count, Seconds: took.Seconds(), Mean: sum.Seconds() / float64(count),
		Median: latencies[count/2].Seconds(), Longest: latencies[count-1].Seconds()}
}

func main() {
	flag.Parse()
	debug.SetGCPercent(gcPercent)
	g := &generator{protocol: zooKeeperProtocol{tlsConfig()}, members: flag.Args(),
		delivered: make(chan struct{}, 1)}
	if *usesEtcd {
		g.protocol = etcdProtocol{tlsConfig()}
	}
	for input := json.NewDecoder(os.Stdin); ; {
		var next request
		err := input.Decode(&next)
		if err == io.EOF {
			return
		}
		check(err)
		check(json.NewEncoder(os.Stdout).Encode(g.serve(next)))
	}
}
