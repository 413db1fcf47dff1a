// Command reconnect runs the clients of `tools/compare reconnect`. Each client has one mutual TLS
// connection and one session or lease, and the clients are spread evenly over the members. A client
// that loses its connection tries the other members in turn. The client libraries are not used,
// because their different backoffs would be measured instead of the servers.
//
// The first member is the one to be lost. The program prints a line after each of three steps:
// "connected"; the Unix times at which that member's clients were served again, as a JSON list; and
// the number of sessions that did not last for a whole timeout after the loss.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"time"
)

const (
	heartbeatsPerSession = 3
	// The Java client gives each of three members a third of the session timeout.
	attemptsPerSession = 3
	retryPause         = 100 * time.Millisecond
	// ZooKeeper rounds the expiry of a session up to its next tick.
	expiryMargin = 3 * time.Second
	// A client that no member serves for this long counts as expired.
	reconnectMax = time.Minute
	// This many clients connect at a time before the measurement.
	connectingMax = 16
	// A ZooKeeper that has just started may leave a connect request unanswered.
	firstAttemptsMax = 3
)

var (
	clients     = flag.Int("clients", 0, "number of clients")
	timeout     = flag.Duration("session", 0, "session timeout")
	warm        = flag.Duration("warm", 0, "only reconnect for this long, and print how often")
	usesEtcd    = flag.Bool("etcd", false, "use the etcd API instead of ZooKeeper's protocol")
	group       = flag.Uint("group", uint(tls.X25519), "IANA number of the key exchange group")
	caFile      = flag.String("ca", "", "PEM file of the CA")
	certificate = flag.String("certificate", "", "PEM file of the client certificate")
	key         = flag.String("key", "", "PEM file of its key")
	errExpired  = errors.New("the session has expired")
)

// A session outlives its connections.
type session interface {
	// attach creates or resumes the session on a new connection.
	attach(net.Conn) (link, error)
}

// A link is a session's use of one connection.
type link struct {
	ping  func() error
	pong  func() error // waits for the reply to a ping
	close func()
}

type client struct {
	session session
	config  *tls.Config
	member  int
	link    link
	pongs   chan error
}

// connect returns once the client's member has answered a heartbeat.
func (c *client) connect() error {
	dialer := &net.Dialer{Deadline: time.Now().Add(*timeout / attemptsPerSession)}
	connection, err := tls.DialWithDialer(dialer, "tcp", flag.Arg(c.member), c.config)
	if err != nil {
		return err
	}
	connection.SetDeadline(dialer.Deadline)
	if c.link, err = c.session.attach(connection); err != nil {
		connection.Close()
		return err
	}
	c.pongs = make(chan error, 2) // room for a late reply and the final error
	go func(pong func() error, pongs chan<- error) {
		for err := error(nil); err == nil; pongs <- err {
			err = pong()
		}
	}(c.link.pong, c.pongs)
	if err = c.heartbeat(); err != nil {
		c.link.close()
		return err
	}
	connection.SetDeadline(time.Time{})
	return nil
}

func (c *client) heartbeat() error {
	if err := c.link.ping(); err != nil {
		return err
	}
	select {
	case err := <-c.pongs:
		return err
	case <-time.After(*timeout * (heartbeatsPerSession - 1) / heartbeatsPerSession):
		return os.ErrDeadlineExceeded
	}
}

// reconnect returns whether the session is still alive. Odd and even clients try the members in
// opposite orders.
func (c *client) reconnect(number int) bool {
	c.link.close()
	for end := time.Now().Add(reconnectMax); time.Now().Before(end); time.Sleep(retryPause) {
		c.member = (c.member + flag.NArg() + number%2*2 - 1) % flag.NArg()
		if err := c.connect(); err == nil || err == errExpired {
			return err == nil
		}
	}
	return false
}

// A move is a reconnection of a client of the first member.
type move struct {
	lost, served time.Time
	isAlive      bool
}

// run keeps the session alive until `done` is closed, and returns whether it has survived.
func (c *client) run(number int, moves chan<- move, done <-chan struct{}) bool {
	period := *timeout / heartbeatsPerSession
	next := time.NewTimer(period * time.Duration(number) / time.Duration(*clients))
	mustReport := c.member == 0
	for {
		var err error
		select {
		case err = <-c.pongs:
		case <-next.C:
			next.Reset(period)
			err = c.heartbeat()
		case <-done:
			return c.heartbeat() == nil || c.reconnect(number)
		}
		if err == nil {
			continue
		}
		lost := time.Now()
		isAlive := err != errExpired && c.reconnect(number)
		if mustReport {
			mustReport = false
			moves <- move{lost, time.Now(), isAlive}
		}
		if !isAlive {
			return false
		}
	}
}

func tlsConfig() *tls.Config {
	pair, err := tls.LoadX509KeyPair(*certificate, *key)
	if err != nil {
		log.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(),
		CurvePreferences: []tls.CurveID{tls.CurveID(*group)}}
	if pem, err := os.ReadFile(*caFile); err != nil || !config.RootCAs.AppendCertsFromPEM(pem) {
		log.Fatalf("no CA in %s: %v", *caFile, err)
	}
	if *usesEtcd {
		config.NextProtos = []string{"h2"}
	}
	return config
}

func newClient(number int, config *tls.Config) *client {
	c := &client{session: &zooKeeperSession{}, config: config, member: number % flag.NArg()}
	if *usesEtcd {
		c.session = &etcdLease{}
	}
	return c
}

// warmUp moves a few sessions from member to member, and returns the number of moves.
func warmUp(config *tls.Config) (total int) {
	end, counts := time.Now().Add(*warm), make(chan int)
	for number := 0; number < connectingMax; number++ {
		go func(c *client) {
			count := 0
			for ; time.Now().Before(end); c.member = (c.member + 1) % flag.NArg() {
				if c.connect() == nil {
					c.link.close()
					count++
				}
			}
			counts <- count
		}(newClient(number, config))
	}
	for number := 0; number < connectingMax; number++ {
		total += <-counts
	}
	if total == 0 {
		log.Fatal("no client could connect")
	}
	return total
}

func main() {
	flag.Parse()
	config := tlsConfig()
	if *warm > 0 {
		fmt.Println(warmUp(config))
		return
	}
	moves, survivals := make(chan move, *clients), make(chan bool, *clients)
	connecting, done := make(chan struct{}, connectingMax), make(chan struct{})
	for number := 0; number < *clients; number++ {
		c := newClient(number, config)
		connecting <- struct{}{}
		go func(number int) {
			for attempt, err := 1, c.connect(); err != nil; attempt, err = attempt+1, c.connect() {
				if attempt == firstAttemptsMax {
					log.Fatalf("client %d cannot connect: %v", number, err)
				}
			}
			<-connecting
			survivals <- c.run(number, moves, done)
		}(number)
	}
	for i := 0; i < connectingMax; i++ {
		connecting <- struct{}{}
	}
	fmt.Println("connected")

	var lastLoss time.Time
	served := []float64{}
	for number := 0; number < *clients; number += flag.NArg() {
		move := <-moves
		if move.lost.After(lastLoss) {
			lastLoss = move.lost
		}
		if move.isAlive {
			served = append(served, float64(move.served.UnixNano())/1e9)
		}
	}
	json.NewEncoder(os.Stdout).Encode(served)

	time.Sleep(time.Until(lastLoss.Add(*timeout + expiryMargin)))
	close(done)
	expired := 0
	for number := 0; number < *clients; number++ {
		if !<-survivals {
			expired++
		}
	}
	fmt.Println(expired)
}
