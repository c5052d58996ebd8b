package attach_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access/attach"
)

func TestGreetingAdmitsAMemberToOneListedRoot(t *testing.T) {
	withDevices(t, func(t *testing.T, owner, member, stranger *device) {
		listed, other, unlisted := owner.list(owner.add(1, leafSize)), owner.list(owner.add(2, leafSize)), owner.add(3, leafSize)
		for _, c := range []struct {
			name   string
			from   *device
			f      file
			served bool
		}{
			{"a member", member, listed, true},
			{"a member's second root", member, other, true},
			{"an unlisted root", member, unlisted, false},
			{"a stranger", stranger, listed, false},
		} {
			id := c.from.host.ID()
			if answer := c.from.ask(owner, copyQuestion, c.f.root.Bytes()); (answer == "\x01") != c.served {
				t.Errorf("%s: the answer about a copy is %q", c.name, answer)
			}
			if owner.MayServe(id, c.f.leaf) {
				t.Errorf("%s: served before a greeting", c.name)
			}
			if answer := c.from.ask(owner, greeting, c.f.root.Bytes()); answer != "\x00" {
				t.Errorf("%s: the answer to a greeting is %q, and must be constant", c.name, answer)
			}
			if owner.MayServe(id, c.f.root) != c.served || owner.MayServe(id, c.f.leaf) != c.served {
				t.Errorf("%s: served is not %v", c.name, c.served)
			}
		}
	})
}

func TestBadGreetings(t *testing.T) {
	withDevices(t, func(t *testing.T, owner, member, _ *device) {
		f := owner.list(owner.add(1, leafSize))
		for request, want := range map[string]string{string(make([]byte, commit.BlobRootSize)): "\x00", f.root.KeyString()[:10]: ""} {
			start := time.Now()
			answer := member.ask(owner, greeting, []byte(request))
			if answer != want || time.Since(start) > time.Minute || owner.MayServe(member.host.ID(), f.root) {
				t.Errorf("%x: admitted, or answered %q after %v", request, answer, time.Since(start))
			}
		}
	})
}

func TestAdmissionEnds(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, owner, member *device){
		"removed": func(t *testing.T, owner, member *device) {
			must.Get(owner.doc.Remove(t.Context(), member.docs.Author(), replica.RemoveOptions{}))
		},
		"forgotten": func(t *testing.T, owner, _ *device) { must.Succeed(t, owner.docs.Forget(t.Context(), "album")) },
		"offline":   func(_ *testing.T, owner, _ *device) { owner.docs.SetOnline(false) },
		"disconnected": func(t *testing.T, owner, member *device) {
			must.Succeed(t, owner.host.Network().ClosePeer(member.host.ID()))
			synctest.Wait()
		},
	} {
		withDevices(t, func(t *testing.T, owner, member, _ *device) {
			f := owner.list(owner.add(1, leafSize))
			member.ask(owner, greeting, f.root.Bytes())
			before := owner.MayServe(member.host.ID(), f.leaf)
			end(t, owner, member)
			atOnce := owner.MayServe(member.host.ID(), f.leaf)
			synctest.Wait()
			if later := owner.MayServe(member.host.ID(), f.leaf); !before || atOnce || later {
				t.Errorf("%s: served before %v, at once %v, later %v", name, before, atOnce, later)
			}
		})
	}
}

func TestFetchAndRepair(t *testing.T) {
	withDevices(t, func(t *testing.T, owner, member, stranger *device) {
		ctx, f := t.Context(), owner.list(owner.add(1, leafSize), member)
		stranger.host.SetStreamHandler(greeting, func(s network.Stream) {
			t.Error("a stranger has learned the root")
			_ = s.Reset()
		})
		must.Succeed(t, owner.Confirm(ctx, owner.doc))
		if owner.Status(ctx, f.root).Copied {
			t.Error("copied before any fetch")
		}
		must.Succeed(t, member.FetchAll(ctx, member.doc.ID()), owner.Confirm(ctx, owner.doc))
		for _, d := range []*device{owner, member} {
			if got := d.Status(ctx, f.root); got != (attach.Status{Size: f.size, Complete: true, Copied: true}) || !d.keeps(f.leaf) {
				t.Errorf("collected, or the status is %+v", got)
			}
		}
		if !member.o.Blocks.Secret(f.leaf) || member.MayServe(owner.host.ID(), f.leaf) {
			t.Error("a fetched block is served without a greeting")
		}
		if err := stranger.Fetch(ctx, f.root, nil); !errors.Is(err, attach.ErrUnavailable) {
			t.Errorf("a stranger's fetch: %v", err)
		}
		must.Succeed(t, member.o.Collector.Store().Delete(ctx, f.leaf))
		if ours, err := member.Repair(ctx, f.leaf, time.Minute); !ours || err != nil || !member.has(f.leaf) {
			t.Errorf("repair: %v, %v", ours, err)
		}
	})
}

func TestFailedFetch(t *testing.T) {
	errQuota := errors.New("over the quota")
	for name, c := range map[string]struct {
		declared      uint64
		lost          bool
		refusal, want error
	}{
		"larger than declared": {declared: leafSize - 1, want: attach.ErrMalformed},
		"absurd size":          {declared: math.MaxInt64, want: attach.ErrMalformed},
		"refused":              {declared: leafSize, refusal: errQuota, want: errQuota},
		"lost leaf":            {declared: leafSize, lost: true, want: attach.ErrUnavailable},
	} {
		withDevices(t, func(t *testing.T, owner, member, _ *device) {
			ctx, f := t.Context(), owner.list(owner.add(1, c.declared), member)
			if c.lost {
				must.Succeed(t, owner.o.Collector.Store().Delete(ctx, f.leaf))
			}
			err := member.Fetch(ctx, f.root, func(int64) error { return c.refusal })
			if !errors.Is(err, c.want) || member.Status(ctx, f.root).Complete || c.refusal != nil && member.has(f.leaf) {
				t.Errorf("%s: fetched, or got %v, want %v", name, err, c.want)
			}
			if kept := member.keeps(f.root); kept != c.lost { // only a fetch that may yet succeed keeps its blocks
				t.Errorf("%s: the root is kept: %v", name, kept)
			}
		})
	}
}

func TestBlocksAreKeptWhileListed(t *testing.T) {
	withDevices(t, func(t *testing.T, owner, _, _ *device) {
		listed, fresh := owner.list(owner.add(1, leafSize)), owner.add(2, leafSize)
		must.Succeed(t, owner.docs.Forget(t.Context(), "album"))
		if owner.keeps(listed.leaf) || !owner.keeps(fresh.leaf) {
			t.Error("want the forgotten attachment collected, and the new one kept")
		}
	})
}

func TestUnlistedAttachmentLastsADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := open(t, newState())
		f := d.add(1, leafSize)
		for _, want := range []bool{true, false} {
			time.Sleep(23 * time.Hour) // of virtual time
			if got := d.keeps(f.leaf); got != want {
				t.Errorf("kept: %v, want %v", got, want)
			}
		}
	})
}

func TestPolicyFetchesAndOutlastsARestart(t *testing.T) {
	withDevices(t, func(t *testing.T, owner, member, _ *device) {
		ctx, f := t.Context(), owner.list(owner.add(1, leafSize), member)
		for _, all := range []bool{false, true} {
			must.Succeed(t, member.SetFetchAll(ctx, member.doc.ID(), all))
			time.Sleep(time.Minute) // of virtual time
			restored := open(t, newState())
			for _, saved := range must.Get(restored.Saved(ctx, member.o.State)) {
				must.Get(saved.Adopt(ctx))
			}
			for name, d := range map[string]*device{"running": member, "restarted": open(t, member.o.State), "restored": restored} {
				if got := d.Status(ctx, f.root); got.Complete != all || d.FetchesAll(member.doc.ID()) != all {
					t.Errorf("%s, policy %v: another policy, or the status is %+v", name, all, got)
				}
			}
		}
	})
}

// A member fetches a film, and meanwhile a whole album.
func TestAdmissionOutlastsManyOthers(t *testing.T) {
	withDevices(t, func(t *testing.T, owner, member, _ *device) {
		film := owner.list(owner.add(1, leafSize))
		member.ask(owner, greeting, film.root.Bytes())
		synctest.Sleep(time.Second)
		for i := range uint64(600) {
			member.ask(owner, greeting, owner.list(owner.add(2, leafSize+i)).root.Bytes())
		}
		if !owner.MayServe(member.host.ID(), film.leaf) {
			t.Error("the film is no longer served")
		}
	})
}

// There are more attachments than are fetched at a time, and than may fail in a row.
func TestFetchAllOfMany(t *testing.T) {
	const count = 50
	for _, lost := range []bool{false, true} {
		withDevices(t, func(t *testing.T, owner, member, _ *device) {
			for i := range byte(count) {
				if f := owner.list(owner.add(i, leafSize), member); lost {
					must.Succeed(t, owner.o.Collector.Store().Delete(t.Context(), f.leaf))
				}
			}
			err := member.FetchAll(t.Context(), member.doc.ID())
			if lost != (err != nil) || (lost && !strings.Contains(err.Error(), "50 of 50")) {
				t.Errorf("lost %v: %v", lost, err)
			}
		})
	}
}
