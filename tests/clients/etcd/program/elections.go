package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"regexp"
	"strings"
	"time"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	epb "go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// The same random steps go to the Election services of topod and etcd, and every answer is
// compared. These differences are intended:
//
//   - topod puts the key again when a Campaign is repeated with the same value, so each step has
//     its own value;
//   - the header of a Campaign that waited or was repeated has a later revision in topod;
//   - an error in JSON also has the field "error" in topod, which etcd 3.6 dropped;
//   - two errors keep their gRPC codes in topod, and have the code Unknown in etcd;
//   - topod keeps the key of a cancelled Campaign if it was put again meanwhile, because that may
//     be a retry through another member. Such a call is not cancelled here;
//   - when the key of a waiting candidate is deleted, topod ends its Campaign with an error, while
//     etcd later reports a victory. Such a call is cancelled here.
const electionSteps = 300

// The keys of the second election are also candidates in the first one.
var electionNames = []string{"/vote/a", "/vote/a/b", "/vote/locks", "/vote/elections/n/locks", "vote"}

const (
	wonAtOnce       = "a Campaign won at once"
	wonLater        = "a Campaign won after waiting"
	repeated        = "a leader repeated its Campaign"
	campaignRefused = "a Campaign had no lease"
	gaveUp          = "a waiting Campaign was cancelled"
	proclaimed      = "a candidate proclaimed"
	resigned        = "a candidate resigned"
	wrongLeaderKey  = "a call had a wrong or missing leader key"
	leaderRead      = "Leader was called with a leader"
	noLeaderRead    = "Leader was called without a leader"
	observed        = "Observe sent a response"
)

// pending is a call whose responses arrive later.
type pending struct {
	responses chan []byte
	cancel    context.CancelFunc
}

func startCall(run func(context.Context, chan<- []byte)) pending {
	ctx, cancel := context.WithCancel(context.Background())
	call := pending{responses: make(chan []byte, 100), cancel: cancel}
	go run(ctx, call.responses)
	return call
}

func (p pending) next() []byte {
	select {
	case response := <-p.responses:
		return response
	case <-time.After(tap.Deadline):
		return toJSON("no response")
	}
}

type electionSide struct {
	*side
	calls     electionCalls
	campaigns map[string]pending // by the candidate's key
	observers map[string]pending // by the election's name
}

func (s *electionSide) find(key string, options ...clientv3.OpOption) *mvccpb.KeyValue {
	answer, err := s.client.Get(soon(), key, options...)
	tap.Must(err, "get "+key)
	if len(answer.Kvs) == 0 {
		return nil
	}
	return answer.Kvs[0]
}

func (s *electionSide) leader(name string) *mvccpb.KeyValue {
	return s.find(name+"/", clientv3.WithFirstCreate()...)
}

type electionTest struct {
	random  *rand.Rand
	sides   []*electionSide // topod, then etcd
	etcd    *electionSide
	step    int
	granted map[clientv3.LeaseID]bool
	waiting map[string]string // the election's name, by the candidate's key
	leaders map[string]int64  // the mod revision in etcd that each observer has reported last
	counts  map[string]int

	dropsErrorField bool
}

// compare ends the program at the first difference, because the states may differ after it.
func (t *electionTest) compare(what string, do func(s *electionSide) string) {
	if topod, etcd := do(t.sides[0]), do(t.sides[1]); topod != etcd {
		tap.Must(fmt.Errorf("topod answers %s, and etcd %s", topod, etcd), fmt.Sprintf("step %d, %s", t.step, what))
	}
}

var errorField = regexp.MustCompile(`("error":(".*"),)"message":(".*")}`)

func (t *electionTest) call(outcome, method string, request func(s *electionSide) interface{}) {
	t.counts[outcome]++
	t.compare(fmt.Sprintf("%s {%v}", method, request(t.etcd)), func(s *electionSide) string {
		response := s.calls.call(soon(), method, request(s))
		s.note(t.step)
		text := s.comparableJSON(response, outcome != repeated)
		if s == t.etcd {
			return withExactCode(text)
		}
		if found := errorField.FindStringSubmatch(text); t.dropsErrorField && found != nil && found[2] == found[3] {
			return strings.Replace(text, found[1], "", 1)
		}
		return text
	})
}

// withExactCode gives an error of etcd the code and HTTP status that it has in the KV service.
func withExactCode(text string) string {
	replace := func(code, status string) string {
		return strings.NewReplacer(`"code":2`, `"code":`+code, `"status":500`, `"status":`+status).Replace(text)
	}
	switch {
	case strings.Contains(text, "etcdserver: requested lease not found"):
		return replace("5", "404")
	case strings.Contains(text, "etcdserver: key is not provided"):
		return replace("3", "400")
	}
	return text
}

// await polls for a state, and ends the program if it does not come.
func await(what string, holds func() bool) {
	for deadline := time.Now().Add(tap.Deadline); !holds(); {
		if time.Now().After(deadline) {
			tap.Must(os.ErrDeadlineExceeded, what)
		}
	}
}

func (t *electionTest) campaign(name, key string, lease clientv3.LeaseID) {
	request := &epb.CampaignRequest{Name: []byte(name), Lease: int64(lease), Value: []byte(fmt.Sprint("value ", t.step))}
	same := func(*electionSide) interface{} { return request }
	leader := t.etcd.leader(name)
	switch {
	case !t.granted[lease]:
		t.call(campaignRefused, "Campaign", same)
	case leader == nil:
		t.call(wonAtOnce, "Campaign", same)
	case string(leader.Key) == key:
		t.call(repeated, "Campaign", same)
	case t.etcd.find(key) == nil:
		t.waiting[key] = name
		for _, s := range t.sides {
			calls := s.calls
			s.campaigns[key] = startCall(func(ctx context.Context, responses chan<- []byte) {
				responses <- calls.call(ctx, "Campaign", request)
			})
			await("the candidate "+key+" joins the queue", func() bool { return s.find(key) != nil })
		}
	}
}

func (t *electionTest) endCampaign(key string) {
	delete(t.waiting, key)
	for _, s := range t.sides {
		s.campaigns[key].cancel()
		await("the candidate "+key+" leaves the queue", func() bool { return s.find(key) == nil })
	}
}

// changeCandidate proclaims or resigns, sometimes with a leader key that is wrong.
func (t *electionTest) changeCandidate(name, key string, lease clientv3.LeaseID) {
	method, outcome := "Proclaim", proclaimed
	if t.random.Intn(2) == 0 {
		method, outcome = "Resign", resigned
	}
	flaw := t.random.Intn(12)
	if flaw < 3 || t.etcd.find(key) == nil {
		outcome = wrongLeaderKey
	}
	t.call(outcome, method, func(s *electionSide) interface{} {
		// No key was created at the first revision of the test.
		leader := &epb.LeaderKey{Name: []byte(name), Key: []byte(key), Lease: int64(lease), Rev: s.made[0]}
		if kv := s.find(key); kv != nil && flaw != 0 {
			leader.Rev = kv.CreateRevision
		}
		if flaw == 1 {
			leader = nil
		} else if flaw == 2 {
			leader.Key = nil
		}
		if method == "Resign" {
			return &epb.ResignRequest{Leader: leader}
		}
		return &epb.ProclaimRequest{Leader: leader, Value: []byte(fmt.Sprint("value ", t.step))}
	})
}

func (t *electionTest) restartObserver(name string) {
	t.leaders[name] = 0
	for _, s := range t.sides {
		if old, ok := s.observers[name]; ok {
			t.checkSilent(old, "the observer of "+name)
			old.cancel()
		}
		calls := s.calls
		s.observers[name] = startCall(func(ctx context.Context, responses chan<- []byte) {
			calls.observe(ctx, name, responses)
		})
	}
}

func (t *electionTest) changeLease(lease clientv3.LeaseID, grants bool) {
	t.granted[lease] = grants
	t.compare("a lease", func(s *electionSide) string { return s.change(t.step, lease, grants) })
}

// anyCandidate draws a few more times if it should prefer a candidate that is in a queue.
func (t *electionTest) anyCandidate(prefersQueued bool) (name, key string, lease clientv3.LeaseID) {
	for draws := 0; draws < 4; draws++ {
		name, lease = anyOf(t.random, electionNames), anyLease(t.random)
		key = fmt.Sprintf("%s/%x", name, lease)
		if !prefersQueued || t.etcd.find(key) != nil {
			break
		}
	}
	return name, key, lease
}

func (t *electionTest) takeStep() {
	die := t.random.Intn(20)
	name, key, lease := t.anyCandidate(die >= 8 && die < 15)
	switch {
	case die < 8:
		t.campaign(name, key, lease)
		if !t.granted[lease] {
			t.changeLease(lease, true)
		}
	case die < 13:
		if leader := t.etcd.leader(name); die >= 11 && leader != nil && leader.Lease != 0 {
			key, lease = string(leader.Key), clientv3.LeaseID(leader.Lease)
		}
		t.changeCandidate(name, key, lease)
	case die < 15:
		if _, ok := t.waiting[key]; ok && t.etcd.find(key).Version == 1 {
			t.counts[gaveUp]++
			t.endCampaign(key)
		}
	case die < 17:
		outcome := leaderRead
		if t.etcd.leader(name) == nil {
			outcome = noLeaderRead
		}
		t.call(outcome, "Leader", func(*electionSide) interface{} { return &epb.LeaderRequest{Name: []byte(name)} })
	case die == 17:
		t.restartObserver(name)
	case die == 18:
		t.changeLease(lease, t.random.Intn(2) == 0)
	default: // A key without a lease is a candidate too.
		one := clientv3.OpPut(name+"/plain", fmt.Sprint("value ", t.step))
		if t.etcd.find(name+"/plain") != nil {
			one = clientv3.OpDelete(name + "/plain")
		}
		t.compare("a plain key", func(s *electionSide) string {
			return s.do(t.step, func(*side) clientv3.Op { return one })
		})
	}
}

func (t *electionTest) checkSilent(call pending, what string) {
	if len(call.responses) > 0 {
		tap.Must(fmt.Errorf("%s got the unexpected response %s", what, call.next()), fmt.Sprint("step ", t.step))
	}
}

// settle compares the keys, and then the responses that the step must have caused.
func (t *electionTest) settle() {
	t.compare("the keys", func(s *electionSide) string {
		return s.do(t.step, func(*side) clientv3.Op { return clientv3.OpGet("\x00", clientv3.WithFromKey()) })
	})
	for key, name := range t.waiting {
		if t.etcd.find(key) == nil {
			t.endCampaign(key)
		} else if string(t.etcd.leader(name).Key) == key {
			t.counts[wonLater]++
			delete(t.waiting, key)
			t.compare("the victory of "+key, func(s *electionSide) string {
				return s.comparableJSON(s.campaigns[key].next(), false)
			})
		} else {
			for _, s := range t.sides {
				t.checkSilent(s.campaigns[key], "the waiting candidate "+key)
			}
		}
	}
	for _, name := range electionNames {
		if leader := t.etcd.leader(name); leader != nil && leader.ModRevision != t.leaders[name] {
			t.leaders[name] = leader.ModRevision
			t.counts[observed]++
			// The revision in etcd's header depends on when its observer reads.
			t.compare("Observe of "+name, func(s *electionSide) string {
				return s.comparableJSON(s.observers[name].next(), false)
			})
		}
	}
}

// checkElections takes the protocol, and the endpoints of a new topod and a new etcd.
func checkElections(arguments string) {
	words := strings.Fields(arguments)
	t := &electionTest{random: newRandom(), granted: map[clientv3.LeaseID]bool{},
		waiting: map[string]string{}, leaders: map[string]int64{}, counts: map[string]int{}}
	for _, address := range words[1:] {
		s := &electionSide{side: newSide(address), calls: overJSON{address},
			campaigns: map[string]pending{}, observers: map[string]pending{}}
		if words[0] == "grpc" {
			s.calls = overGRPC{s.client}
		}
		s.note(0)
		t.sides, t.etcd = append(t.sides, s), s
	}
	t.dropsErrorField = t.etcd.isCurrent()
	for _, lease := range leases {
		t.changeLease(lease, true)
	}
	for _, name := range electionNames {
		t.restartObserver(name)
	}
	outcomes := []string{wonAtOnce, wonLater, repeated, campaignRefused, gaveUp, proclaimed, resigned,
		wrongLeaderKey, leaderRead, noLeaderRead, observed}
	// Some seeds need more steps until every outcome has occurred.
	for t.step = 1; t.step <= electionSteps || len(t.counts) < len(outcomes) && t.step <= 10*electionSteps; t.step++ {
		t.takeStep()
		t.settle()
	}
	checkOccurred(t.counts, outcomes...)
}
