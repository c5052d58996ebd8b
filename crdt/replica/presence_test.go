package replica_test

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// onlooker follows the presence in a document.
type onlooker struct {
	t    *testing.T
	mu   sync.Mutex
	sets [][]replica.Presence
}

func (l *lab) look(d *replica.Doc) *onlooker {
	o := &onlooker{t: l.t}
	ctx, cancel := context.WithCancel(l.ctx)
	l.ends = append(l.ends, cancel)
	go func() {
		for set, err := range d.Presences(ctx) {
			if err == nil {
				o.mu.Lock()
				o.sets = append(o.sets, set)
				o.mu.Unlock()
			}
		}
	}()
	return o
}

// last returns the latest set, and how many there have been.
func (o *onlooker) last() ([]replica.Presence, int) {
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sets[len(o.sets)-1], len(o.sets)
}

// sees waits until the states are these, in any order.
func (o *onlooker) sees(limit time.Duration, want ...string) {
	o.t.Helper()
	want = slices.Sorted(slices.Values(want))
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) { // of virtual time
		var got []string
		set, _ := o.last()
		for _, p := range set {
			got = append(got, string(p.State))
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return
		}
		if time.Since(began) >= limit {
			o.t.Fatalf("present after %v: %q, want %q", limit, got, want)
		}
	}
}

func (l *lab) show(d *replica.Doc, state string) {
	l.t.Helper()
	l.expect("SetPresence", d.SetPresence(l.ctx, "tab", []byte(state)), nil)
}

// group returns the people 1 to n, with their copies of a document in which all but the first are readers.
func (l *lab) group(n byte) (people []*person, docs []*replica.Doc) {
	var grants []commit.Grant
	for i := byte(1); i <= n; i++ {
		people, grants = append(people, l.person(i, replica.Options{})), append(grants, grantTo(i, commit.Read))
	}
	docs = append(docs, people[0].found(grants[1:]...))
	for _, p := range people[1:] {
		docs = append(docs, p.copyOf(docs[0]))
	}
	return people, docs
}

func TestPresenceIsSharedRenewedAndEnded(t *testing.T) {
	inLab(t, func(l *lab) {
		people, docs := l.group(2)
		l.connect(people...)
		time.Sleep(time.Second) // of virtual time
		stored := len(storedEntries(l.t, people[0].store))
		ann, bob := l.look(docs[0]), l.look(docs[1])
		ann.sees(0)
		l.show(docs[1], "a reader")
		ann.sees(200*time.Millisecond, "a reader")
		theirs, changes := ann.last()
		own, _ := bob.last()
		if p := theirs[0]; p.Device != authorOf(2) || p.Person != people[1].Card().Person || p.Session != "tab" || p.Local || !own[0].Local {
			l.t.Errorf("Ann sees %+v, Bob sees %+v", theirs, own)
		}
		for range 5 {
			time.Sleep(5 * time.Second)
			l.show(docs[1], "a reader")
		}
		if _, n := ann.last(); n != changes || len(storedEntries(l.t, people[0].store)) != stored {
			l.t.Errorf("renewals have made %d changes, or were stored", n-changes)
		}
		for i := range 1000 {
			time.Sleep(time.Millisecond)
			l.show(docs[1], fmt.Sprint(i))
		}
		ann.sees(200*time.Millisecond, "999")
		if _, n := ann.last(); n-changes < 10 || n-changes > 22 {
			l.t.Errorf("%d states in a second", n-changes)
		}
		l.expect("end", docs[1].SetPresence(l.ctx, "tab", nil), nil)
		ann.sees(200 * time.Millisecond)
	})
}

func TestPresenceEndsWithSilence(t *testing.T) {
	for name, c := range map[string]struct {
		limit time.Duration
		end   func(l *lab, people []*person)
	}{
		"no renewal": {15 * time.Second, func(*lab, []*person) {}},
		"cut link":   {14 * time.Second, func(l *lab, people []*person) { l.disconnect(people...) }},
		"offline":    {15 * time.Second, func(_ *lab, people []*person) { people[0].SetOnline(false) }},
		"forget":     {200 * time.Millisecond, func(l *lab, people []*person) { people[0].Forget(l.ctx, people[0].Docs()[0].ID().String()) }},
		"stop":       {200 * time.Millisecond, func(_ *lab, people []*person) { people[0].stop() }},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				people, docs := l.group(2)
				l.connect(people...)
				l.show(docs[0], "here")
				bob := l.look(docs[1])
				bob.sees(time.Second, "here")
				c.end(l, people)
				bob.sees(c.limit)
			})
		})
	}
}

func TestPresenceCrossesALargeGroupAndGreetsNewcomers(t *testing.T) {
	inLab(t, func(l *lab) {
		people, docs := l.group(16)
		for i := range people {
			l.connect(people[i], people[(i+1)%len(people)])
		}
		time.Sleep(time.Second) // of virtual time
		var all []string
		for i, d := range docs {
			all = append(all, fmt.Sprint(i))
			l.show(d, all[i])
		}
		time.Sleep(time.Second)
		for _, d := range docs {
			l.look(d).sees(0, all...)
		}
		joined := must.Get(l.person(17, replica.Options{}).Join(l.ctx, must.Get(docs[0].Share(l.ctx, commit.Read)), ""))
		l.look(joined).sees(2*time.Second, all...) // the grant goes round the ring, and the records come back

		again := l.person(9, replica.Options{Store: people[8].quit()})
		l.connect(again, people[3])
		l.look(again.open(docs[0].ID().String())).sees(time.Second, slices.Delete(all, 8, 9)...)
	})
}

func TestPresenceLoadsNoDocumentAndLeavesNoTraffic(t *testing.T) {
	inLab(t, func(l *lab) {
		people, docs := l.group(3)
		l.connect(people[0], people[1])
		l.connect(people[1], people[2])
		time.Sleep(3 * time.Minute) // of virtual time, for eviction
		idle := l.trafficOf(10)
		l.show(docs[0], "here")
		l.look(docs[2]).sees(time.Second, "here")
		if size := people[1].Stats().MemorySize; size != 0 {
			l.t.Errorf("forwarding has loaded %d bytes", size)
		}
		time.Sleep(3 * time.Minute)
		if after, size := l.trafficOf(10), people[2].Stats().MemorySize; after > idle*3/2 || size != 0 {
			l.t.Errorf("%d bytes a minute, and %d before; watching keeps %d bytes loaded", after, idle, size)
		}
	})
}

// countPresence counts the frames of presence that a host is sent.
func countPresence(h host.Host) *atomic.Int32 {
	var n atomic.Int32
	h.SetStreamHandler(wire.PrivateProtocol, func(s network.Stream) {
		defer s.Reset()
		in := bufio.NewReader(s)
		if kind, _ := in.ReadByte(); wire.Kind(kind) != wire.Feed {
			return
		}
		for frame, err := wire.ReadFeed(in); err == nil; frame, err = wire.ReadFeed(in) {
			if _, ok := frame.(wire.Presence); ok {
				n.Add(1)
			}
		}
	})
	return &n
}

// claim sends a record about a device, signed by person n.
func (l *lab) claim(from host.Host, n, about byte, to *person, d *replica.Doc) {
	p := wire.Presence{Topic: wire.Topic(d.ID()), Seq: 1, Sessions: []wire.Session{{Life: wire.PresenceLife, State: []byte("claimed")}}}
	request := wire.Presence{Topic: p.Topic}
	p.Sign(keyOf(n))
	p.Device = authorOf(about)
	l.rawAnswer(from, to, slices.Concat([]byte{byte(wire.Feed)}, p.Frame(), request.Frame()))
}

func TestPresenceIsForMembersWithAKey(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, keeper, stranger, reader := l.person(1, replica.Options{}), l.host(7), l.host(8), l.host(9)
		grant := grantTo(7, commit.Read)
		grant.Keeper = true
		a := ann.found(grant, grantTo(9, commit.Read), grantTo(2, commit.Write))
		ann.found(grantTo(8, commit.Write)) // the stranger has a feed, for another document
		toKeeper, toStranger, toReader := countPresence(keeper), countPresence(stranger), countPresence(reader)
		l.show(a, "here")
		l.claim(keeper, 7, 7, ann, a)
		l.claim(stranger, 8, 8, ann, a)
		l.claim(reader, 8, 8, ann, a)
		l.claim(reader, 9, 2, ann, a)
		time.Sleep(time.Second) // of virtual time
		seen := l.look(a)
		if seen.sees(0, "here"); ann.judge.of(reader.ID()) == 0 {
			l.t.Error("the forgery has cost nothing")
		}
		l.claim(reader, 9, 9, ann, a)
		seen.sees(time.Second, "here", "claimed")

		amendWith(l.t, a, removing(9))
		seen.sees(100*time.Millisecond, "here")
		time.Sleep(time.Second)
		before := toReader.Load()
		l.show(a, "later")
		l.claim(reader, 9, 9, ann, a)
		time.Sleep(time.Second)
		seen.sees(0, "later")
		if k, s, r := toKeeper.Load(), toStranger.Load(), toReader.Load(); k != 0 || s != 0 || before == 0 || r != before {
			l.t.Errorf("frames: keeper %d, stranger %d, reader %d, and %d after its removal", k, s, before, r-before)
		}
	})
}

func TestPresenceRefusals(t *testing.T) {
	inLab(t, func(l *lab) {
		people, docs := l.group(2)
		ann, a := people[0], docs[0]
		set := func(d *replica.Doc, session string, size int) error {
			return d.SetPresence(l.ctx, session, make([]byte, size))
		}
		ended := func(d *replica.Doc, then func()) (err error) {
			for _, err = range d.Presences(l.ctx) {
				then()
				then = func() {}
			}
			return err
		}
		public := ann.create("")
		l.expect("version 1", set(public, "", 1), crdt.ErrVersion)
		l.expect("watch version 1", ended(public, func() {}), crdt.ErrVersion)
		l.expect("size", set(a, "", replica.PresenceSizeMax+1), replica.ErrPresenceLimit)
		l.expect("name", set(a, strings.Repeat("n", 65), 1), replica.ErrPresenceLimit)
		l.expect("no UTF-8", set(a, "\xff", 1), replica.ErrPresenceLimit)
		for i, size := range [16]int{replica.PresenceSizeMax, replica.PresenceSizeMax, replica.PresenceSizeMax} {
			l.expect("a session", set(a, fmt.Sprint(i), size), nil)
		}
		l.expect("states together", set(a, "3", replica.PresenceSizeMax), replica.ErrPresenceLimit)
		l.expect("sessions", set(a, "16", 0), replica.ErrPresenceLimit)
		time.Sleep(replica.PresenceLife) // of virtual time
		l.expect("after the others have lapsed", set(a, "16", 0), nil)

		keeper := l.keeperFor(nil, replica.KeepOptions{}, ann)
		l.expect("AddKeeper", a.AddKeeper(l.ctx, keeper.address()), nil)
		l.expect("keeper", set(keeper.open(a.ID().String()), "", 1), crdt.ErrRole)
		amendWith(l.t, a, removing(2))
		l.connect(people...)
		l.expect("Sync", docs[1].Sync(l.ctx), replica.ErrRemoved)
		l.expect("removed", set(docs[1], "", 1), crdt.ErrRole)
		l.expect("Forget", ended(a, func() { l.expect("Forget", ann.Forget(l.ctx, a.ID().String()), nil) }), replica.ErrUnknown)
		l.expect("Close", ended(docs[1], people[1].stop), replica.ErrClosed)
	})
}
