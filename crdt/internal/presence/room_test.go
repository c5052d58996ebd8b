package presence

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// chain is devices of which each is linked to the next. Each has its own clock.
type chain struct {
	t     *testing.T
	now   time.Time
	rooms []*Room
	skew  []time.Duration
	sent  []wire.Presence // by the first device
}

func keyOf(i int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
}

func device(i int) commit.Author { return commit.AuthorOf(keyOf(i)) }

func newChain(t *testing.T, n int) *chain {
	c := &chain{t: t, now: time.Unix(2e9, 0), rooms: make([]*Room, n), skew: make([]time.Duration, n)}
	for i := range n {
		c.restart(i)
	}
	return c
}

func (c *chain) restart(i int) {
	c.rooms[i] = NewRoom([32]byte{}, keyOf(i))
	c.readersAt(i, len(c.rooms))
}

// readersAt has device i know the first n as readers.
func (c *chain) readersAt(i, n int) {
	var others []commit.Author
	for j := range n {
		if j != i {
			others = append(others, device(j))
		}
	}
	c.rooms[i].SetReaders(others)
}

func (c *chain) clock(i int) time.Time { return c.now.Add(c.skew[i]) }

func (c *chain) set(i int, session, state string) {
	c.t.Helper()
	if err := c.rooms[i].Set(c.clock(i), session, []byte(state)); err != nil {
		c.t.Fatal(err)
	}
}

// run lets time pass. A frame takes one Pace to the next device.
func (c *chain) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(Pace) {
		for i := len(c.rooms) - 1; i >= 0; i-- {
			for _, j := range []int{i - 1, i + 1} {
				c.rooms[i].stepped = time.Time{}
				if j >= 0 && j < len(c.rooms) {
					c.rooms[i].Step(c.clock(i), []commit.Author{c.rooms[j].self}, func(to commit.Author, frame []byte) bool {
						return c.deliver(i, to, frame)
					})
				}
			}
		}
	}
}

func (c *chain) deliver(from int, to commit.Author, frame []byte) bool {
	got, err := wire.ReadFeed(bufio.NewReader(bytes.NewReader(frame)))
	if err != nil {
		c.t.Fatal(err)
	}
	if from == 0 {
		c.sent = append(c.sent, got.(wire.Presence))
	}
	j := slices.IndexFunc(c.rooms, func(r *Room) bool { return r.self == to })
	if err := c.rooms[j].Hear(c.clock(j), c.rooms[from].self, got.(wire.Presence)); err != nil {
		c.t.Fatal(err)
	}
	return true
}

func (c *chain) shows(i int, want string) {
	c.t.Helper()
	var got []string
	for _, e := range c.rooms[i].List(c.clock(i)) {
		got = append(got, fmt.Sprintf("%s=%s", e.Session, e.State))
	}
	if strings.Join(got, " ") != want {
		c.t.Errorf("device %d shows %q, want %q", i, got, want)
	}
}

func TestEachSessionLapsesOnItsOwnWhateverTheClocksSay(t *testing.T) {
	c := newChain(t, 4)
	c.skew = []time.Duration{-1e6 * time.Hour, time.Hour, 0, 1e5 * time.Hour}
	c.set(0, "a", "1")
	c.run(10 * time.Second)
	c.set(0, "b", "2")
	c.run(time.Second)
	c.shows(3, "a=1 b=2")
	c.run(1500 * time.Millisecond)
	c.shows(0, "b=2")
	c.shows(3, "b=2")
	c.run(10 * time.Second)
	c.shows(3, "")
	for i, r := range c.rooms {
		if next := r.Step(c.clock(i), nil, nil); !next.IsZero() || r.records[device(0)].Sessions != nil {
			t.Errorf("device %d is not idle: next step at %v", i, next)
		}
	}
}

func TestLateCopyLapsesWithTheOriginal(t *testing.T) {
	c := newChain(t, 3)
	c.set(0, "a", "1")
	c.run(10 * time.Second)
	c.restart(2)
	c.rooms[1].Greet(device(2))
	c.run(time.Second)
	c.shows(2, "a=1")
	c.run(1500 * time.Millisecond)
	c.shows(2, "")
}

func TestRestartWithAClockSetBack(t *testing.T) {
	for _, away := range []time.Duration{0, time.Minute} {
		for _, fresh := range []int{1, 2} { // with 2 only a distant device knows the old number
			c := newChain(t, 4)
			c.set(0, "a", "before")
			c.run(time.Second + away)
			for i := range fresh {
				c.restart(i)
				c.rooms[i+1].Greet(device(i))
			}
			c.skew[0] = -24 * time.Hour
			c.set(0, "a", "after")
			c.run(time.Second)
			c.shows(3, "a=after")
		}
	}
}

func TestReplayEnds(t *testing.T) {
	c := newChain(t, 4)
	for _, state := range []string{"1", "2", "3"} {
		c.set(0, "a", state)
		c.run(time.Second)
	}
	recorded := c.sent
	replay := func(to int, p wire.Presence) {
		if err := c.rooms[to].Hear(c.clock(to), device(3), p); err != nil {
			t.Fatal(err)
		}
	}
	replay(2, recorded[0])
	c.shows(2, "a=3")
	c.run(time.Hour / 60)
	for _, p := range recorded {
		replay(2, p)
	}
	c.shows(2, "")

	c.restart(2) // its neighbour remembers
	replay(2, recorded[0])
	c.run(time.Second)
	c.shows(2, "")

	for i := range c.rooms { // only the device itself can tell
		c.restart(i)
	}
	replay(2, recorded[2])
	c.run(time.Second)
	c.shows(2, "")
}

func TestForwarderCannotForgeOrCutShort(t *testing.T) {
	c := newChain(t, 2)
	c.set(0, "a", "1")
	c.run(Pace)
	genuine := c.sent[0]
	forged, aged, stripped := genuine, genuine, genuine
	forged.Sign(keyOf(1))
	forged.Device = device(0)
	aged.Age = wire.PresenceLife
	stripped.Lapsed, stripped.Sessions = true, nil
	for _, first := range []wire.Presence{forged, aged, stripped} {
		c.restart(1)
		err := c.rooms[1].Hear(c.now, device(0), first)
		if errors.Is(err, ErrForged) != (first.Signature != genuine.Signature) {
			t.Errorf("got %v", err)
		}
		c.shows(1, "")
		c.deliver(0, device(1), genuine.Frame())
		c.shows(1, "a=1")
	}
}

func TestMemberThatMissedARemovalForwardsNothingNewToTheRemoved(t *testing.T) {
	c := newChain(t, 3)
	c.set(2, "c", "removed")
	c.run(time.Second)
	c.readersAt(0, 2)
	c.shows(0, "")
	c.set(0, "a", "secret")
	c.set(2, "c", "still here")
	c.run(time.Second)
	c.shows(0, "a=secret")
	c.shows(2, "c=still here")
	c.readersAt(1, 2)
	c.run(time.Second)
	c.shows(1, "a=secret")
	c.shows(2, "c=still here")
}

func TestSlowLinkGetsTheLastState(t *testing.T) {
	c := newChain(t, 2)
	peers, full := []commit.Author{device(1)}, func(commit.Author, []byte) bool { return false }
	for i := range 3 {
		c.set(0, "a", fmt.Sprint(i))
		if next := c.rooms[0].Step(c.now, peers, full); !next.Equal(c.now.Add(Pace)) {
			t.Errorf("the retry is due in %v", next.Sub(c.now))
		}
		c.now = c.now.Add(Pace)
	}
	c.run(time.Second)
	if c.shows(1, "a=2"); len(c.sent) != 1 {
		t.Errorf("%d records were sent", len(c.sent))
	}
}
