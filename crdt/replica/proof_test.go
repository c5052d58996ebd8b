package replica_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// recorder is a peer in a document's topic that keeps all that it is sent.
type recorder struct {
	*liar
	mu            sync.Mutex
	bytes         []byte
	requests      []wire.Request
	announcements int
}

// recorder answers requests by reply.
func (l *lab) recorder(doc commit.ID, member *person, reply func(wire.Request) []byte) *recorder {
	x := &recorder{liar: l.liar(9, doc, member)}
	l.hub.mu.Lock()
	x.topic.judge = func(_ context.Context, m replica.Message) replica.Verdict {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.bytes = append(x.bytes, m.Data...)
		x.announcements++
		return replica.Ignore
	}
	l.hub.mu.Unlock()
	handle := func(s network.Stream) {
		defer s.Close()
		data, _ := io.ReadAll(s)
		r, _ := wire.DecodeRequest(data)
		x.mu.Lock()
		x.bytes, x.requests = append(x.bytes, data...), append(x.requests, r)
		x.mu.Unlock()
		s.Write(reply(r))
	}
	x.host.SetStreamHandler(wire.Protocol, handle)
	x.host.SetStreamHandler(wire.HelloProtocol, handle)
	return x
}

// learnedNothing fails unless the recorder was sent announcements and requests, and no secret in them.
func (x *recorder) learnedNothing(t *testing.T, secrets ...[]byte) {
	t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.announcements == 0 || len(x.requests) == 0 {
		t.Errorf("%d announcements and %d requests test nothing", x.announcements, len(x.requests))
	}
	for _, r := range x.requests {
		if len(r.Have) > 0 || r.Commits > 0 || r.Kind == wire.Survey {
			t.Fatalf("a request of kind %d has %d landmarks, and counts %d commits", r.Kind, len(r.Have), r.Commits)
		}
	}
	for _, s := range secrets {
		if bytes.Contains(x.bytes, s) {
			t.Errorf("it was sent %q", s)
		}
	}
}

func TestStrangerLearnsNothing(t *testing.T) {
	replies := map[string]func(r wire.Request, overheard []byte) []byte{
		"unknown":           func(wire.Request, []byte) []byte { return []byte{byte(wire.Unknown)} },
		"asks for a survey": func(wire.Request, []byte) []byte { return []byte{byte(wire.Unclear)} },
		"reflects a proof":  func(r wire.Request, _ []byte) []byte { return append([]byte{byte(wire.OK)}, r.Proof[:]...) },
		"replays a commit":  func(_ wire.Request, overheard []byte) []byte { return append([]byte{byte(wire.OK)}, overheard...) },
	}
	for name, reply := range replies {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				a := l.person(1, replica.Options{})
				d := a.create("notes", writer(2))
				blocks, heads := genesis(t, l, a, d)
				b, h := made(t, 2, d.ID(), blocks, heads, set("k", 1))
				overheard := bundle(t, []crdt.Head{h}, b)
				x := l.recorder(d.ID(), a, func(r wire.Request) []byte { return reply(r, overheard) })
				if err := x.topic.Publish(l.ctx, x.seal(d.ID(), announce(2, b, h))); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute) // of virtual time, for periodic pulls
				first, last := d.ID(), edit(t, d, set("k", "a private text"))
				time.Sleep(2 * time.Minute)
				x.learnedNothing(t, first[:], last[:], []byte("a private text"))
			})
		})
	}
}

// Readers have no role that shows that they know the ID. When they meet they prove it by a hello,
// and pull only what is missing.
func TestReadersProveTheID(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b, c := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		d := a.create("notes")
		for i := range 200 {
			edit(t, d, set("k", i))
		}
		l.connect(a, b)
		l.connect(a, c)
		db, dc := b.open(d.ID().String()), c.open(d.ID().String())
		within(t, time.Second, d, db, dc)
		l.disconnect(a, c)
		edit(t, d, set("k", "last"))
		within(t, time.Second, d, db)
		whole := c.Stats().BytesIn
		l.connect(b, c)
		within(t, time.Second, db, dc)
		if more := c.Stats().BytesIn - whole; more > whole/4 {
			t.Errorf("one commit took %d bytes, the document %d", more, whole)
		}
		blameless(t, a, b, c)
	})
}

// Removal ends the right to write. The ID stays the permission to read, so only a fork shuts a reader out.
func TestFormerMemberReadsButCannotWrite(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		da := a.create("notes", writer(2))
		l.connect(a, b)
		db := b.open(da.ID().String())
		edit(t, da, func(tx *crdt.Tx) { tx.Grant(authorOf(2), commit.None) })
		edit(t, da, set("k", "after the removal"))
		within(t, time.Second, da, db)
		if _, err := db.Update(l.ctx, func(tx *crdt.Tx) error { tx.Set("k", 1); return nil }); !errors.Is(err, crdt.ErrRole) {
			t.Errorf("an edit after the removal: %v", err)
		}
	})
}
