package replica_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// All sleeps in this file are of virtual time.
const autoWait = 5 * time.Minute

func automatic() replica.Options { return replica.Options{AutoCompact: true, HorizonWait: autoWait} }

func (l *lab) restartAutomatic(p *person, n byte) *person {
	p.stop()
	p.host.Close()
	o := automatic()
	o.Store = p.store
	return l.person(n, o)
}

func (l *lab) lengthen(d *replica.Doc) {
	for i := range 300 {
		edit(l.t, d, set("n", i))
	}
}

func (l *lab) compactionOf(d *replica.Doc) replica.CompactionStatus {
	l.t.Helper()
	s, err := d.CompactionStatus(l.ctx)
	if err != nil {
		l.t.Fatal(err)
	}
	return s
}

func (l *lab) wantCommitsBetween(least, most int, docs ...*replica.Doc) {
	l.t.Helper()
	for i, d := range docs {
		if n, err := d.Len(l.ctx); n < least || n > most {
			l.t.Fatalf("device %d has %d commits, want %d to %d: %v", i, n, least, most, err)
		}
	}
}

func TestAutoCompactionAwaitsWritersAndKeepsTheirEdits(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, automatic()), l.person(2, automatic())
		a := ann.found(grantTo(2, commit.Manage))
		edit(l.t, a, set("n", 0))
		b := bob.copyOf(a)
		edit(l.t, b, set("offline", "edit"))
		l.lengthen(a)
		time.Sleep(2 * autoWait)
		if s := l.compactionOf(a); len(s.Awaited) != 1 || s.Awaited[0] != authorOf(2) || !s.Due.IsZero() {
			l.t.Fatalf("while Bob is away: %+v", s)
		}

		l.connect(ann, bob) // his edit cancels the horizon
		time.Sleep(autoWait - time.Second)
		if s := l.compactionOf(a); len(s.Awaited) > 0 || !s.Due.After(time.Now()) {
			l.t.Fatalf("during the wait: %+v", s)
		}
		l.wantCommitsBetween(300, 320, a, b)

		for range 2 {
			time.Sleep(3 * autoWait)
			l.wantCommitsBetween(1, 20, a, b)
			if got := fmt.Sprint(view(l.t, a)); got != "map[n:299 offline:edit]" {
				l.t.Fatal(got)
			}
			l.lengthen(b)
		}
	})
}

func TestAutoCompactionLoadsOnlyDueDocuments(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, automatic())
		a := ann.found()
		l.lengthen(a)
		time.Sleep(time.Minute)

		// Neither a horizon that still waits nor one that is done loads its document.
		for _, least := range []int{300, 1} {
			ann = l.restartAutomatic(ann, 1)
			time.Sleep(time.Minute)
			if size := ann.Stats().MemorySize; size > 0 {
				l.t.Fatalf("%d bytes are loaded", size)
			}
			l.wantCommitsBetween(least, least+10, ann.Docs()...)
			time.Sleep(2 * autoWait)
		}
	})
}

func TestAutoCompactionWritesNothingOnAnOldCopy(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		a := ann.found(grantTo(2, commit.Read))
		l.lengthen(a)
		n, _ := a.Len(l.ctx)
		time.Sleep(time.Minute)
		a = l.restartAutomatic(ann, 1).open(a.ID().String())
		time.Sleep(3 * autoWait)
		l.wantCommitsBetween(n, n, a)
	})
}

func TestAutoCompactionWarnsBeforeTheLimitOfABase(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(l *lab) {
		a := l.person(1, automatic()).found()
		const eighth = 1 << 17 // of a MiB
		want := map[int]replica.SizeWarning{23 * 8: "", 24 * 8: replica.NearlyFull, 33 * 8: replica.Full}
		for i := 1; i <= 33*8; i++ {
			edit(l.t, a, set(fmt.Sprint(i), strings.Repeat("x", eighth)))
			if want, ok := want[i]; ok && l.compactionOf(a).SizeWarning != want {
				l.t.Fatalf("at %d MiB: %+v", i/8, l.compactionOf(a))
			}
		}
		time.Sleep(3 * autoWait)
		l.wantCommitsBetween(33*8, 34*8, a)

		_, err := a.Update(l.ctx, func(tx *crdt.Tx) error {
			for i := range 32 * 8 {
				tx.Remove(fmt.Sprint(i))
			}
			return nil
		})
		if s := l.compactionOf(a); err != nil || s.SizeWarning != "" {
			l.t.Fatalf("after the deletion: %+v, %v", s, err)
		}
		time.Sleep(3 * autoWait)
		l.wantCommitsBetween(1, 10, a)
	})
}
