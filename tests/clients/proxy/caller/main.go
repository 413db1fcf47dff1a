// caller ADDRESSES NAME SECONDS: a caller with the Go client of etcd. See callers.py.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func must(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// Like Vitess's etcd2, it sets no keepalive.
func main() {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")})
	must(err)
	seconds, err := strconv.Atoi(os.Args[3])
	must(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(seconds))
	must(err)
	must(concurrency.NewMutex(session, "/held/"+os.Args[2]).Lock(context.Background()))
	fmt.Println("true")
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		if commands.Text() == "write" {
			_, err := client.Put(context.Background(), "/written/"+os.Args[2], "")
			fmt.Println(err == nil)
			continue
		}
		select {
		case <-session.Done():
			fmt.Println("true")
		default:
			fmt.Println("false")
		}
	}
}
