package replica_test

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// quotaLines counts the lines of a log that name a keeper's quota.
type quotaLines struct{ atomic.Int64 }

func (n *quotaLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "keep_quota") {
		n.Add(1)
	}
	return len(line), nil
}

// Ann only edits, and neither waits nor asks.
func TestFullKeeperIsLoggedOnceAndRemembered(t *testing.T) {
	inLab(t, func(l *lab) {
		var logged quotaLines
		ann := l.person(1, replica.Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		keeper := l.keeperFor(nil, replica.KeepOptions{SizeMax: 50e3}, ann)
		d := ann.found()
		l.expect("AddKeeper", d.AddKeeper(l.ctx, keeper.address()), nil)
		edit(l.t, d, set("bytes", strings.Repeat("x", 80e3)))
		time.Sleep(30 * time.Minute) // of virtual time
		if n := logged.Load(); n != 1 {
			l.t.Errorf("%d lines of the log name the quota", n)
		}

		crashed := must.Get(replica.Open(l.ctx, replica.Options{Store: l.imageOf(ann.store), Key: keyOf(1)}))
		defer crashed.Close()
		p := must.Get(crashed.Peers(l.ctx))[0]
		if p.Online || p.Behind != 1 || time.Since(p.LastContact) > 15*time.Minute || p.Problem == nil || p.Problem.Cause != replica.CauseFull {
			l.t.Errorf("after a crash, the keeper is %+v: %+v", p, p.Problem)
		}

		// With room again the refusal ends by itself, as Ann's records show when she has left.
		keeper = l.keeperFor(keeper.quit(), replica.KeepOptions{}, ann)
		l.connect(ann, keeper)
		time.Sleep(10 * time.Minute)
		closed := must.Get(replica.Open(l.ctx, replica.Options{Store: ann.quit(), Key: keyOf(1)}))
		defer closed.Close()
		if p := must.Get(closed.Peers(l.ctx))[0]; p.Behind > 0 || p.Problem != nil {
			l.t.Errorf("with room, the keeper is %+v: %+v", p, p.Problem)
		}
	})
}

// The crash loses the numbers of the last changes, and keeps the record of a comparison.
func TestBehindCountsAnEditThatACrashHasFollowed(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		time.Sleep(15 * time.Minute) // of virtual time
		o.bob.quit()
		o.cem.quit()
		edit(t, o.ann.open("acme/plan"), set("v", 2))

		crashed := must.Get(replica.Open(o.ctx, replica.Options{Store: o.imageOf(o.ann.store), Key: keyOf(1)}))
		defer crashed.Close()
		for _, p := range must.Get(must.Get(crashed.Workspace(o.ctx, "acme")).Peers(o.ctx)) {
			if p.Behind != 1 {
				t.Errorf("%s is behind in %d documents", p.Device, p.Behind)
			}
		}
	})
}

func TestListsAndPeersLoadNoDocument(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		for range 10 {
			o.ann.add("")
		}
		moment()
		o.ann.stop()
		o.ann.run(1, replica.Options{})
		o.ann.SetOnline(false)
		before := o.ann.Loaded()

		for _, d := range o.ann.Docs() {
			must.Get(d.LostWork(o.ctx))
			must.Get(d.LateWork(o.ctx))
		}
		must.Get(o.ann.acme().Peers(o.ctx))
		must.Get(o.ann.Peers(o.ctx))
		if now := o.ann.Loaded(); now != before {
			t.Errorf("%d documents were loaded, and now %d are", before, now)
		}
	})
}
