// Command program HOST:PORT CA CERTIFICATE KEY connects as Vitess does with its --topo-zk-tls- flags,
// and checks what a TLS connection may spoil: many answers at once, events, and large records.
// With a PATH as a fifth argument it holds that lock instead; see lock.go.
package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io/ioutil"
	"net"
	"os"
	"strings"
	"time"

	"../../go_client/tap"
	"github.com/samuel/go-zookeeper/zk"
)

const reads = 50

func dialer(ca, certificate, key string) zk.Dialer {
	pem, err := ioutil.ReadFile(ca)
	tap.Must(err, "the CA's file")
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	pair, err := tls.LoadX509KeyPair(certificate, key)
	tap.Must(err, "the client's key")
	return func(network, address string, timeout time.Duration) (net.Conn, error) {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, &tls.Config{
			Certificates: []tls.Certificate{pair},
			RootCAs:      pool,
			ServerName:   strings.Split(address, ":")[0],
		})
	}
}

func main() {
	if len(os.Args) != 5 && len(os.Args) != 6 {
		os.Exit(2)
	}
	connection := tap.ConnectBy(dialer(os.Args[2], os.Args[3], os.Args[4]), os.Args[1])
	defer connection.Close()
	if len(os.Args) == 6 {
		holdLock(connection, os.Args[5])
		return
	}

	data := bytes.Repeat([]byte("0123456789"), 100000)
	_, err := connection.Create("/go", data, 0, zk.WorldACL(zk.PermAll))
	tap.Error(nil, err, "create a megabyte")
	got, _, watch, err := connection.GetW("/go")
	tap.Error(nil, err, "read it")
	tap.Check(bytes.Equal(got, data), "what was read is what was written")
	_, err = connection.Set("/go", []byte("small"), -1)
	tap.Error(nil, err, "set")
	tap.Event(watch, zk.EventNodeDataChanged, "/go", "the event of the change")

	answers := make(chan error, reads)
	for i := 0; i < reads; i++ {
		go func() {
			_, _, err := connection.Get("/go")
			answers <- err
		}()
	}
	for i := 0; i < reads; i++ {
		tap.Error(nil, <-answers, "one of many reads")
	}
}
