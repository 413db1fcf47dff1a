package main

import (
	"context"
	"fmt"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	epb "go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

func electionService(client *clientv3.Client) epb.ElectionClient {
	return epb.NewElectionClient(client.ActiveConnection())
}

// candidate is a Campaign call in the background.
type candidate struct {
	ended  chan error
	leader *epb.LeaderKey // set when the call has succeeded
}

func campaign(client *clientv3.Client, name, value string, lease clientv3.LeaseID) *candidate {
	c := &candidate{ended: make(chan error, 1)}
	go func() {
		response, err := electionService(client).Campaign(context.Background(),
			&epb.CampaignRequest{Name: []byte(name), Value: []byte(value), Lease: int64(lease)}, grpc.WaitForReady(true))
		c.leader = response.GetLeader()
		c.ended <- err
	}()
	return c
}

func (c *candidate) result() error {
	ctx, cancel := context.WithTimeout(context.Background(), tap.Deadline)
	defer cancel()
	select {
	case err := <-c.ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *candidate) resign(client *clientv3.Client) {
	_, err := electionService(client).Resign(soon(), &epb.ResignRequest{Leader: c.leader}, grpc.WaitForReady(true))
	tap.Must(err, "resign")
}

// observeValues returns a function that waits for the next value of the leader.
func observeValues(client *clientv3.Client, name string) func() string {
	stream, err := electionService(client).Observe(context.Background(),
		&epb.LeaderRequest{Name: []byte(name)}, grpc.WaitForReady(true))
	tap.Must(err, "observe")
	return func() string {
		response, err := stream.Recv()
		tap.Must(err, "receive from Observe")
		return string(response.Kv.Value)
	}
}

// checkCandidates puts candidates of the service and of the client's recipe into one queue.
func checkCandidates(endpoints string) {
	client := connect(endpoints)
	for _, name := range []string{"/candidates/post", "/candidates/locks"} {
		nextValue := observeValues(client, name)
		first := campaign(client, name, "first", grant(client, 600))
		tap.Must(first.result(), "the first Campaign")
		tap.Equal("first", nextValue(), "the first leader")

		election := concurrency.NewElection(newSession(client), name)
		elected := make(chan error, 1)
		go func() { elected <- election.Campaign(context.Background(), "recipe") }()
		awaitQueue(client, name, 2, "the recipe joins the queue")
		last := campaign(client, name, "last", clientv3.NoLease)
		awaitQueue(client, name, 3, "a candidate without a lease joins the queue")
		tap.Equal(0, len(elected)+len(last.ended), "the number of leaders besides the first")

		first.resign(client)
		tap.Within("the recipe wins", func() error { return <-elected })
		tap.Equal("recipe", nextValue(), "the second leader")
		tap.Equal(0, len(last.ended), "the number of leaders besides the recipe")
		tap.Must(election.Resign(soon()), "the recipe resigns")
		tap.Must(last.result(), "the last Campaign")
		tap.Equal("last", nextValue(), "the last leader")
		tap.Equal(fmt.Sprintf("%s/%x", name, last.leader.Lease), string(last.leader.Key), "the last leader's key")
		tap.Equal(last.leader.Lease, get(client, string(last.leader.Key)).Kvs[0].Lease, "the lease that it was given")
	}
}

// checkExpiringCandidate lets the lease of a waiting candidate expire.
func checkExpiringCandidate(endpoints string) {
	const name = "/expiring"
	client := connect(endpoints)
	first := campaign(client, name, "first", grant(client, 600))
	tap.Must(first.result(), "the first Campaign")
	nextValue := observeValues(client, name)
	tap.Equal("first", nextValue(), "the first leader")

	// On a busy machine, a short lease can expire before its candidate has joined the queue.
	hasWaited := false
	for seconds := int64(1); seconds <= 32 && !hasWaited; seconds *= 2 {
		lease := grant(client, seconds)
		before := currentRevision(client)
		refused(campaign(client, name, "expiring", lease).result(), codes.NotFound, "requested lease not found",
			"the Campaign of an expired lease")
		w := openWatch(client, &pb.WatchCreateRequest{Key: []byte(fmt.Sprintf("%s/%x", name, lease)),
			StartRevision: before + 1})
		currentRevision(client)
		catchUp(w)
		w.close()
		hasWaited = len(w.events) == 2
	}
	tap.Check(hasWaited, "the key of the candidate was put and deleted")

	last := campaign(client, name, "last", grant(client, 600))
	awaitQueue(client, name, 2, "another candidate joins the queue")
	first.resign(client)
	tap.Must(last.result(), "the last Campaign")
	tap.Equal("last", nextValue(), "the next leader")
}

// checkElectionFailover takes three members, of which the first leads the ensemble and is killed.
func checkElectionFailover(endpoints string) {
	const name = "/failover/election"
	members := strings.Split(endpoints, ",")
	killed, one, other := connect(members[0]), connect(members[1]), connect(members[2])
	first := campaign(killed, name, "first", grant(killed, 600))
	tap.Must(first.result(), "the first Campaign")
	observers := []func() string{observeValues(one, name), observeValues(other, name)}
	checkLeader := func(value string) {
		for _, nextValue := range observers {
			tap.Equal(value, nextValue(), "the value that an observer gets")
		}
	}
	checkLeader("first")

	second := campaign(one, name, "second", grant(one, 600))
	awaitQueue(one, name, 2, "a candidate waits on a follower")
	lease := grant(killed, 600)
	interrupted := campaign(killed, name, "third", lease)
	awaitQueue(one, name, 3, "a candidate waits on the ensemble's leader")
	fourth := campaign(other, name, "fourth", grant(other, 600))
	awaitQueue(one, name, 4, "a candidate waits on the other follower")
	queue := queueOf(one, name)

	askAndWait("kill members 0")
	refused(interrupted.result(), codes.Unavailable, "", "the Campaign on the killed member")
	third := campaign(other, name, "third", lease)
	tap.Equal(queue, queueOf(other, name), "the queue after the failover")
	_, err := electionService(other).Proclaim(soon(), &epb.ProclaimRequest{Leader: first.leader, Value: []byte("still first")})
	tap.Must(err, "proclaim through another member")
	checkLeader("still first")
	tap.Equal(0, len(second.ended)+len(third.ended)+len(fourth.ended), "the number of other leaders")

	first.resign(other)
	tap.Must(second.result(), "the Campaign that waited through the failover")
	checkLeader("second")
	second.resign(one)
	tap.Must(third.result(), "the repeated Campaign, which has kept its place")
	checkLeader("third")
	tap.Equal(0, len(fourth.ended), "the number of other leaders")

	askAndWait("start all members")
	restarted := connect(members[0])
	currentRevision(restarted)
	observers = append(observers, observeValues(restarted, name))
	tap.Equal("third", observers[2](), "the leader on the restarted member")
	third.resign(restarted)
	tap.Must(fourth.result(), "the last Campaign")
	checkLeader("fourth")
}
