package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

// fill puts so many numbered keys below the prefix, each with a value of that size.
func (d *driver) fill(prefix, countText, sizeText string) error {
	count, countErr := strconv.Atoi(countText)
	size, sizeErr := strconv.Atoi(sizeText)
	err := errors.Join(countErr, sizeErr)
	for number := 0; number < count && err == nil; number++ {
		_, err = d.client.Put(ctx, fmt.Sprintf("%s%04d", prefix, number), strings.Repeat("x", size))
	}
	return err
}

// keepWriting puts all these keys in one transaction, and repeats that in the background. All
// repetitions together fit into a member's history, however slowly a stream is read.
func (d *driver) keepWriting(keys []string) error {
	var puts []clientv3.Op
	for _, key := range keys {
		puts = append(puts, clientv3.OpPut(key, "written"))
	}
	write := func() error {
		_, err := d.client.Txn(ctx).Then(puts...).Commit()
		return err
	}
	go func() {
		for repetition := 0; repetition < 2000; repetition++ {
			if err := write(); err != nil {
				log.Print(err)
			}
		}
	}()
	return write()
}

// streamAtOnce opens so many streams of the prefix before it reads any, and then reads all.
func (d *driver) streamAtOnce(prefix, countText string) error {
	count, err := strconv.Atoi(countText)
	var streams []clientv3.GetStreamChan
	for len(streams) < count && err == nil {
		var stream clientv3.GetStreamChan
		stream, err = d.client.GetStream(ctx, prefix, clientv3.WithPrefix())
		streams = append(streams, stream)
	}
	if err != nil {
		return err
	}
	results := make(chan error)
	for _, stream := range streams {
		go func() {
			_, err := clientv3.GetStreamToGetResponse(stream)
			results <- err
		}()
	}
	for range streams {
		err = errors.Join(err, <-results)
	}
	return err
}

// openStream reads only the first piece of the range.
func (d *driver) openStream(prefix string) (err error) {
	if d.stream, err = d.client.GetStream(ctx, prefix, clientv3.WithPrefix()); err != nil {
		return err
	}
	d.first = <-d.stream
	return d.first.Err()
}

// finishStream saves the whole range in the format of `etcdctl --write-out=json`.
func (d *driver) finishStream(path string) error {
	rest, err := clientv3.GetStreamToGetResponse(d.stream)
	if err != nil {
		return err
	}
	proto.Merge(d.first.RangeResponse, (*pb.RangeResponse)(rest))
	text, err := json.Marshal(d.first.RangeResponse)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
