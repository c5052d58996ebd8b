package swarm_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// Who has made a DAG knows how far those are who fetch it, also when they have gone.
func TestReceivers(t *testing.T) {
	s := newSim(t, 1, 40, 64<<10)
	seed, get := s.node(50*ms, 10*mbit).fillUp(), s.node(50*ms, 10*mbit)
	s.connect(seed, get)
	get.Step(fetch.DAG{Session: 1, Root: s.root})
	half := func() bool { return get.got >= 20 }
	if !s.Run(time.Minute, half) {
		t.Fatalf("got %d", get.got)
	}
	list := seed.Swarm.Receivers(s.root)
	if len(list) != 1 || list[0].Peer != get.ID || list[0].Of != 40 || list[0].Leaves < 15 || list[0].Leaves >= 40 {
		t.Errorf("half way: %+v", list)
	}
	if have, of := seed.Swarm.Elsewhere(s.root); have < 15 || have > get.got || of != 40 {
		t.Errorf("half way %d of %d leaves are elsewhere, and %d have arrived", have, of, get.got)
	}
	s.Run(time.Minute, func() bool { return !get.done.IsZero() })
	get.Step(fetch.Close{Session: 1})
	s.Run(time.Second, nil)
	if have, _ := seed.Swarm.Elsewhere(s.root); have != 40 {
		t.Errorf("%d leaves are elsewhere, and a connected peer has all", have)
	}
	seed.Step(engine.Peer{ID: get.ID})
	if list = seed.Swarm.Receivers(s.root); len(list) != 1 || list[0].Leaves != 40 {
		t.Errorf("at the end: %+v", list)
	}
	if have, _ := seed.Swarm.Elsewhere(s.root); have != 0 {
		t.Errorf("%d leaves are elsewhere, and nobody is connected", have)
	}
}

// A write returns while its bytes are still in the socket, and a receiver also closes a channel when it gives up.
func TestReceiverHasOnlyWhatItConfirms(t *testing.T) {
	p := play(t, io.Discard, "store all 2", "up a", "a open", "a request 0", "written a", "a got 0", "a request 1", "written a")
	p.step(swarm.Frames{Peer: "a", Frames: []frame.Frame{frame.Close{Channel: 1}}})

	if list := p.Swarm.Receivers(p.s.root); len(list) != 1 || list[0].Leaves != 1 {
		t.Errorf("one leaf is confirmed, and the receivers are %+v", list)
	}
	if have, of := p.Swarm.Elsewhere(p.s.root); have == of {
		t.Error("all leaves count as elsewhere")
	}
}

func TestLeaveConfirmsLeaves(t *testing.T) {
	for leaves, want := range map[string]string{
		"3": "got [1]",   // which is not stored yet
		"2": "got [0 1]", // all of a complete DAG
	} {
		var out strings.Builder
		p := play(t, &out, "store none "+leaves, "up a", "fetch", "a nodes", "a have 0 1", "a leaf 0")
		p.Engine.Step(p.s.Now(), p.message("a", "leaf", []string{"1"})) // the store does not answer
		out.Reset()
		p.step(fetch.Close{Session: 1})

		if before, _, _ := strings.Cut(out.String(), "close"); !strings.Contains(before, want) {
			t.Errorf("want %q before the close:\n%s", want, &out)
		}
	}
}

func TestLeavesThatTheStoreRefusesAreNotElsewhere(t *testing.T) {
	s := newSim(t, 1, 8, 256<<10)
	seed, full := s.node(50*ms, 10*mbit).fillUp(), s.node(50*ms, 10*mbit)
	delivered := 0
	full.intercept(func(action any) bool {
		a, ok := action.(fetch.Deliver)
		ok = ok && a.Block.Cid() != s.root
		if ok {
			delivered++
			s.After(0, func() { full.Step(engine.Dropped{Cids: []cid.Cid{a.Block.Cid()}}) })
		}
		return !ok
	})
	s.connect(seed, full)
	full.Step(fetch.DAG{Session: 1, Root: s.root})
	if !s.Run(3*time.Second, func() bool { return delivered == 8 }) {
		t.Fatalf("%d of 8 leaves have arrived", delivered)
	}

	s.Run(time.Second, nil)
	full.Step(fetch.Close{Session: 1})
	s.Run(time.Second, nil)
	if have, _ := seed.Swarm.Elsewhere(s.root); have != 0 {
		t.Errorf("%d leaves count as elsewhere, want 0", have)
	}
	if list := seed.Swarm.Receivers(s.root); len(list) != 1 || list[0].Leaves != 0 {
		t.Errorf("the receivers are %+v, want one without leaves", list)
	}
}
