package replica_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// Wherever the process dies while it begins anew, the document is the one or the other, and becomes
// the same as everybody's.
func TestBeginCrash(t *testing.T) {
	testbed.Long(t)
	for writes := 0; ; writes++ {
		over := false
		inLab(t, func(l *lab) {
			a := l.person(1, replica.Options{})
			da := a.create("notes")
			for i := range 100 {
				edit(t, da, set(fmt.Sprint(i%10), strings.Repeat("x", 60<<10)))
			}
			store := memory()
			b := l.person(2, replica.Options{Store: store})
			l.connect(a, b)
			db := b.open(da.ID().String())
			within(t, time.Minute, da, db)
			l.disconnect(a, b)
			b.stop()
			b.host.Close()
			edit(t, da, set("more", true))
			compact(t, da)
			edit(t, da, set("and more", noise(300<<9)))

			heir := &mortal{store, writes}
			dying := l.person(2, replica.Options{Store: heir})
			l.connect(a, dying)
			time.Sleep(time.Second)
			n := length(t, dying.open(da.ID().String()))
			dying.stop()
			dying.host.Close()
			over = heir.left > 0 && n < 10

			again := l.person(2, replica.Options{Store: store})
			db = again.open(da.ID().String())
			if n := length(t, db); n != 101 && n != length(t, da) {
				t.Errorf("after %d writes there are %d commits", writes, n)
			}
			l.connect(a, again)
			within(t, time.Minute, da, db)
			synctest.Wait()
			if n := left(t, store); n > 30 {
				t.Errorf("after %d writes %d keys are left", writes, n)
			}
		})
		if over {
			if writes < 6 {
				t.Errorf("it has begun anew with %d writes only", writes)
			}
			return
		}
	}
}

// shelf is blocks in memory.
type shelf map[commit.ID]block.Block

func (s shelf) Block(id commit.ID) (block.Block, error) {
	b, ok := s[id]
	if !ok {
		return b, block.ErrNotFound
	}
	return b, nil
}

func (s shelf) keep(blocks ...block.Block) {
	for _, b := range blocks {
		id, _ := commit.IDOf(b.Cid())
		s[id] = b
	}
}

// retired is what follows a horizon on which both have agreed: the commit that names it, and the one
// that agrees; with the base, and the heads after each.
func retired(t *testing.T, doc commit.ID, blocks []block.Block, heads []crdt.Head) (base crdt.Base, tail []block.Block, after []crdt.Head) {
	t.Helper()
	all := make(shelf)
	all.keep(blocks...)
	one, two := crdt.New(doc, authorOf(1), all), crdt.New(doc, authorOf(2), all)
	b, head := made(t, 1, doc, blocks, heads, set("k", 1))
	all.keep(b)
	take := func(d *crdt.Doc, b []block.Block, h ...crdt.Head) {
		if report, err := d.Apply(b, h); err != nil || len(report.Rejected) > 0 {
			t.Fatal(report.Rejected, err)
		}
	}
	take(one, append(blocks, b), heads[0], head)
	names, h1, err := one.Retire(keyOf(1), 0)
	if err != nil {
		t.Fatal(err)
	}
	all.keep(names...)
	take(two, append(append(blocks, b), names...), heads[0], head, h1)
	agrees, h2, err := two.Agree(keyOf(2), 0)
	if err != nil {
		t.Fatal(err)
	}
	all.keep(agrees)
	take(one, []block.Block{agrees}, h2)
	if base, err = one.Base(); err != nil {
		t.Fatal(err)
	}
	return base, append(names, agrees), []crdt.Head{h1, h2}
}

// A base that nobody who may has signed, or that nothing proves, changes nothing, and is held against
// who has sent it.
func TestHostileBase(t *testing.T) {
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{Interval: time.Hour})
		d := a.create("notes", writer(2))
		blocks, heads := genesis(t, l, a, d)
		base, tail, after := retired(t, d.ID(), blocks, heads)
		send := func(b crdt.Base, heads []crdt.Head, blocks ...block.Block) []byte {
			var buf bytes.Buffer
			w := wire.NewBundleWriter(&buf)
			err := w.Base(b)
			if len(blocks) > 0 {
				err = errors.Join(err, w.Heads(heads))
			}
			for _, b := range blocks {
				err = errors.Join(err, w.Block(b))
			}
			if err := errors.Join(err, w.Close()); err != nil {
				t.Fatal(err)
			}
			return buf.Bytes()
		}
		stranger := base
		stranger.Author = authorOf(2)
		stranger.Signature = *commit.SignBase(keyOf(2), d.ID(), base.At, sha256.Sum256(base.Bytes))
		changed := base
		changed.Bytes = slices.Concat(base.Bytes[:len(base.Bytes)-5], make([]byte, 5))
		forged := crdt.Head{ID: after[1].ID, Signature: after[0].Signature}
		x := l.liar(2, d.ID(), a)
		time.Sleep(time.Second) // of virtual time, for the first to find that the liar does not answer
		for _, c := range []struct {
			name string
			data []byte
			want error
			says replica.FaultKind
		}{
			{"alone", send(base, nil), wire.ErrMalformed, fault.DocIncomplete},
			{"by a stranger", send(stranger, after[1:], tail...), crdt.ErrSnapshot, fault.DocInvalid},
			{"changed", send(changed, after[1:], tail...), crdt.ErrSnapshot, fault.DocInvalid},
			{"not agreed on", send(base, after[:1], tail[0]), wire.ErrMalformed, fault.DocIncomplete},
			{"forged head", send(base, []crdt.Head{forged}, tail...), crdt.ErrInvalid, fault.DocInvalid},
			{"without what follows", send(base, after[1:], tail[1]), wire.ErrMalformed, fault.DocIncomplete},
			{"good", send(base, after[1:], tail...), nil, 0},
		} {
			x.host.SetStreamHandler(wire.Protocol, answer(t, []byte{byte(wire.OK)}, c.data))
			err := d.Pull(l.ctx, x.host.ID())
			if c.want == nil && err != nil || c.want != nil && !errors.Is(err, c.want) {
				t.Errorf("%s: %v", c.name, err)
			}
			if list := a.judge.take(); c.says == 0 && len(list) > 0 || c.says != 0 && !slices.Equal(list, []replica.FaultKind{c.says}) {
				t.Errorf("%s: reports %q", c.name, list)
			}
			want := 1
			if c.want == nil {
				want = len(tail)
			}
			if n := length(t, d); n != want {
				t.Errorf("%s: %d commits", c.name, n)
			}
		}
		if v := view(t, d); !reflect.DeepEqual(v, map[string]any{"k": int64(1)}) {
			t.Errorf("it is %v", v)
		}
	})
}
