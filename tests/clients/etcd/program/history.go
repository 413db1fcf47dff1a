package main

import (
	"fmt"
	"math/rand"
	"sort"
	"strings"

	"../../go_client/tap"
	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// The same random writes go to an ensemble and to etcd. Watches then start at random earlier
// revisions on members that were restarted or never had a client, and their events are compared
// with those of etcd. Revisions are compared as the numbers of the steps that made them.
const (
	watchesPerCheck = 120
	// No watch covers this key, whose large values push older events out of the history.
	ballastKey = "\xff\xff"
)

// These are the correct outcomes of a watch.
const (
	equalWithin        = "within the history: equal to etcd"
	equalOnUnused      = "within the history of a member that never had a client: equal to etcd"
	equalAfterKill     = "from before a kill, with prev_kv: equal to etcd"
	equalNothingMissed = "before the history, nothing missed: equal to etcd"
	equalCreations     = "before the history, with prev_kv, only creations missed: equal to etcd"
	equalOtherwise     = "possibly before the history: equal to etcd"
	compacted          = "before the history, with prev_kv: compacted"
	latestValues       = "before the history, without prev_kv: deletions and latest values"
)

type member struct {
	address string
	// The history must hold every event after this step. It may hold more.
	keepsAfter int
	// The test disables periodic checkpoints, so a kill replays at least the steps after this one.
	startedAt int
	killedAt  int // 0 unless the last restart followed a kill
	hadClient bool
}

type historyTest struct {
	random      *rand.Rand
	topod, etcd *side
	members     []*member
	log         *rawWatch // every event of etcd, with prev_kv
	counts      map[string]int
}

func (t *historyTest) lastStep() int { return len(t.topod.made) - 1 }

func (t *historyTest) onBoth(do func(s *side, step int)) {
	step := t.lastStep() + 1
	do(t.topod, step)
	do(t.etcd, step)
}

func (t *historyTest) apply(request func(*side) clientv3.Op) {
	t.onBoth(func(s *side, step int) { s.do(step, request) })
}

func (t *historyTest) put(key, value string) {
	t.apply(func(*side) clientv3.Op { return clientv3.OpPut(key, value) })
}

// write does not compare the answers, because a write with a different effect shows in the events.
func (t *historyTest) write(count int) {
	for i := 0; i < count; i++ {
		switch die := t.random.Intn(15); {
		case die == 0:
			lease := anyLease(t.random)
			t.onBoth(func(s *side, step int) { s.change(step, lease, true) })
		case die == 1: // This key never changes again.
			t.put(fmt.Sprint("/once/", t.lastStep()), "once")
		case die < 8:
			one := operation(t.random)
			t.apply(func(*side) clientv3.Op { return one })
		default:
			t.apply(transaction(t.random, t.lastStep()))
		}
	}
}

// writeBallast adds twice as many mebibytes to the history, which also keeps the previous values.
func (t *historyTest) writeBallast(mebibytes int) {
	for i := 0; i < mebibytes; i++ {
		t.put(ballastKey, strings.Repeat("x", 1<<20))
	}
	t.apply(func(*side) clientv3.Op { return clientv3.OpDelete(ballastKey) })
}

func (t *historyTest) writeThrough(number int) {
	t.topod.client.Close()
	t.topod.client = connect(t.members[number].address)
	t.members[number].hadClient = true
}

// end stops or kills members.
func (t *historyTest) end(how string, numbers ...int) {
	for _, number := range numbers {
		m := t.members[number]
		if how == "kill" {
			m.killedAt = t.lastStep()
			if m.startedAt > m.keepsAfter {
				m.keepsAfter = m.startedAt
			}
		} else {
			m.killedAt, m.keepsAfter = 0, t.lastStep()
		}
	}
	askAndWait("%s members %s", how, strings.Trim(fmt.Sprint(numbers), "[]"))
}

func (t *historyTest) start(numbers ...int) {
	for _, number := range numbers {
		t.members[number].startedAt = t.lastStep()
	}
	askAndWait("start all members")
}

// restart lets the others write before, during and after the absence of one member.
func (t *historyTest) restart(how string, number int) {
	t.writeThrough((number + 1) % len(t.members))
	t.write(30)
	t.end(how, number)
	t.write(15)
	t.start(number)
	t.write(15)
}

// anyWatch returns a request, and the first step whose events it asks for.
func (t *historyTest) anyWatch(m *member) (*pb.WatchCreateRequest, int) {
	request := &pb.WatchCreateRequest{PrevKv: t.random.Intn(2) == 0}
	key := anyOf(t.random, keys)
	switch t.random.Intn(6) {
	case 0:
		key, request.RangeEnd = "\x00", []byte(ballastKey)
	case 1:
		key = anyOf(t.random, []string{"/once/", "/d/locks/", "d/locks/", "/e/elections/n/locks/"})
		fallthrough
	case 2, 3:
		request.RangeEnd = []byte(clientv3.GetPrefixRangeEnd(key))
	}
	request.Key = []byte(key)

	from := 1 + t.random.Intn(t.lastStep())
	if near := m.keepsAfter + 5 - t.random.Intn(30); t.random.Intn(2) == 0 && near > 0 && near <= t.lastStep() {
		from = near
	}
	switch t.random.Intn(20) {
	case 0:
		request.StartRevision, from = 1, 1
	case 1:
		request.StartRevision, from = t.topod.made[0], 1
	default:
		// topod's revisions have gaps, so both ends of a gap ask for the same events.
		request.StartRevision = t.topod.made[from-1] + 1
		if t.random.Intn(2) == 0 && t.topod.made[from] > request.StartRevision {
			request.StartRevision = t.topod.made[from]
		}
	}
	return request, from
}

// change is an event in a form that is the same for both servers.
type change struct {
	step int
	text string
	// The following fields are set only for the events of etcd.
	isDeletion, isCreation bool
	isLatest               bool // its key has not changed since
}

// expected selects the events of etcd that a watch asks for.
func (t *historyTest) expected(request *pb.WatchCreateRequest, from, checkedAt int) []change {
	latest := map[string]*mvccpb.Event{}
	for _, event := range t.log.events {
		if t.etcd.steps[event.Kv.ModRevision] <= checkedAt {
			latest[string(event.Kv.Key)] = event
		}
	}
	first, end := string(request.Key), string(request.RangeEnd)
	var changes []change
	for _, event := range t.log.events {
		key, step := string(event.Kv.Key), t.etcd.steps[event.Kv.ModRevision]
		if step < from || (key != first && (key < first || key >= end)) {
			continue
		}
		shown := &mvccpb.Event{Type: event.Type, Kv: event.Kv}
		if request.PrevKv {
			shown.PrevKv = event.PrevKv
		}
		// Before its history, topod cannot order the creation of a key that was a directory.
		changes = append(changes, change{step: step, text: t.etcd.event(shown),
			isDeletion: event.Type == mvccpb.DELETE, isCreation: event.PrevKv == nil && !isDirectory(key),
			isLatest: latest[key] == event})
	}
	return changes
}

// texts sorts the events within each step up to keepsAfter, because the order of a transaction's
// operations is known only within the history.
func texts(changes []change, keepsAfter int) []string {
	sorted := append([]change{}, changes...)
	sort.SliceStable(sorted, func(a, b int) bool {
		return sorted[a].step == sorted[b].step && sorted[a].step <= keepsAfter && sorted[a].text < sorted[b].text ||
			sorted[a].step < sorted[b].step
	})
	var all []string
	for _, one := range sorted {
		all = append(all, one.text)
	}
	return all
}

func firstDifference(topod, etcd []string) error {
	topod, etcd = append(topod, "nothing"), append(etcd, "nothing")
	for i := 0; i < len(topod) && i < len(etcd); i++ {
		if topod[i] != etcd[i] {
			return fmt.Errorf("event %d is %s from topod, and %s from etcd", i, topod[i], etcd[i])
		}
	}
	return nil
}

// judge returns the outcome of a watch, or an error if the member may not answer like that.
func (t *historyTest) judge(m *member, w *rawWatch, wantsPrevious bool, from int, want []change) (string, error) {
	var got []change
	isDelivered := map[string]bool{}
	for i, event := range w.events {
		if i > 0 && event.Kv.ModRevision < w.events[i-1].Kv.ModRevision {
			return "", fmt.Errorf("event %d is out of order", i)
		}
		got = append(got, change{step: t.topod.steps[event.Kv.ModRevision], text: t.topod.event(event)})
		isDelivered[got[i].text] = true
	}
	missed, missedOnlyCreations := 0, true
	var required []change
	for _, one := range want {
		isMissed := one.step <= m.keepsAfter
		if isMissed {
			missed++
			missedOnlyCreations = missedOnlyCreations && one.isCreation && one.isLatest
		}
		if !isMissed || wantsPrevious || one.isDeletion || one.isLatest || isDelivered[one.text] {
			required = append(required, one)
		}
	}

	if w.cancelled != nil {
		if !wantsPrevious || missedOnlyCreations || len(got) > 0 || w.cancelled.CompactRevision <= t.topod.made[from-1] {
			return "", fmt.Errorf("it was cancelled after %d events with {%v}, and had missed %q",
				len(got), w.cancelled, texts(want[:missed], 0))
		}
		return compacted, nil
	}
	if w.isSplit {
		return "", fmt.Errorf("one revision came in several responses")
	}
	if err := firstDifference(texts(got, m.keepsAfter), texts(required, m.keepsAfter)); err != nil {
		return "", err
	}
	switch {
	case len(required) < len(want):
		return latestValues, nil
	case from > m.keepsAfter && wantsPrevious && len(want) > 0 && want[0].step <= m.killedAt:
		return equalAfterKill, nil
	case from > m.keepsAfter && !m.hadClient:
		return equalOnUnused, nil
	case from > m.keepsAfter:
		return equalWithin, nil
	case missed == 0:
		return equalNothingMissed, nil
	case wantsPrevious && missedOnlyCreations:
		return equalCreations, nil
	}
	return equalOtherwise, nil
}

// check starts watches in the past, and follows them through some further writes.
func (t *historyTest) check(number int, situation string) {
	m := t.members[number]
	client := connect(m.address)
	defer client.Close()
	currentRevision(client)
	checkedAt := t.lastStep()
	var requests [watchesPerCheck]*pb.WatchCreateRequest
	var froms [watchesPerCheck]int
	var watches [watchesPerCheck]*rawWatch
	for i := range watches {
		requests[i], froms[i] = t.anyWatch(m)
		if i == 0 { // Few random watches miss only creations.
			requests[i], froms[i] = &pb.WatchCreateRequest{Key: []byte("/once/"), RangeEnd: []byte("/once0"),
				StartRevision: t.topod.made[0] + 1, PrevKv: true}, 1
		}
		watches[i] = openWatch(client, requests[i])
	}
	catchUp(watches[:]...)
	t.write(8)
	currentRevision(client)
	for t.log.lastRevision() < t.etcd.made[t.lastStep()] {
		t.log.receive()
	}
	catchUp(watches[:]...)
	var wrong []string
	for i, w := range watches {
		w.close()
		outcome, err := t.judge(m, w, requests[i].PrevKv, froms[i], t.expected(requests[i], froms[i], checkedAt))
		t.counts[outcome]++
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("{%v} from step %d: %v", requests[i], froms[i], err))
		}
	}
	if len(wrong) > 0 {
		tap.Must(fmt.Errorf("%d watches are wrong; the history begins after step %d; the first watch is %s",
			len(wrong), m.keepsAfter, wrong[0]), situation)
	}
	tap.Check(true, "%s: %d watches are right", situation, len(watches))
	m.hadClient = true
}

// checkHistory takes the endpoints of three new members, a space, and the endpoint of a new etcd.
func checkHistory(both string) {
	endpoints := strings.Fields(both)
	t := &historyTest{random: newRandom(), etcd: newSide(endpoints[1]), counts: map[string]int{}}
	for _, address := range strings.Split(endpoints[0], ",") {
		t.members = append(t.members, &member{address: address})
	}
	t.topod, t.members[0].hadClient = newSide(t.members[0].address), true
	t.onBoth(func(s *side, step int) { s.note(step) })
	t.log = openWatch(t.etcd.client, &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true})
	for _, lease := range leases {
		t.onBoth(func(s *side, step int) { s.change(step, lease, true) })
	}

	t.write(60)
	t.check(0, "on the member that took the writes")
	t.check(1, "on a member that never had a client")
	t.restart("kill", 2)
	t.check(2, "after the kill of a member that never had a client")
	for _, how := range []string{"stop", "kill", "stop"} {
		number := t.random.Intn(len(t.members))
		t.restart(how, number)
		t.check(number, "after the "+how+" of one member")
	}
	for _, how := range []string{"kill", "stop"} {
		t.write(30)
		t.end(how, 0, 1, 2)
		t.start(0, 1, 2)
		t.writeThrough(0)
		t.check(1, "directly after the "+how+" of all members")
		t.write(20)
		t.check(2, "some writes after the "+how+" of all members")
	}

	t.writeBallast(5)
	t.write(20)
	t.check(0, "after 10 MiB of other events")
	t.writeBallast(9)
	t.members[1].keepsAfter = t.lastStep()
	t.write(20)
	t.check(1, "after the history has overflowed")

	checkOccurred(t.counts, equalWithin, equalOnUnused, equalAfterKill, equalNothingMissed,
		equalCreations, equalOtherwise, compacted, latestValues)
}
