package share_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

const rootText = "bafkreifwe6xvptsdamveoqjifwozm7y3u3p4omb7fbifxkkemi6uhqxshq"

type repo struct {
	*share.Set
	t       *testing.T
	state   ds.Batching
	root    cid.Cid
	removed chan cid.Cid
}

func open(t *testing.T, state ds.Batching) repo {
	t.Helper()
	return openIndexed(t, state, new(derived.DB))
}

func openIndexed(t *testing.T, state ds.Batching, indexes *derived.DB) repo {
	t.Helper()
	if state == nil {
		state = dssync.MutexWrap(ds.NewMapDatastore())
	}
	r := repo{t: t, state: state, root: cid.MustParse(rootText), removed: make(chan cid.Cid, 8)}
	set, err := share.Open(t.Context(), share.Options{State: state, Indexes: indexes, Changed: func(share.Share) {}, Ended: func(cid.Cid) {}, Logger: slog.Default(),
		Protect:   func(context.Context, cid.Cid) error { return nil },
		Unprovide: func(context.Context, ...cid.Cid) error { return nil },
		Remove:    func(_ context.Context, c cid.Cid) error { r.removed <- c; return nil }})
	must.Succeed(r.t, err)
	r.Set = set
	return r
}

func (r repo) issue(terms share.Ticket) ticket.Secret {
	s, err := r.Issue(r.t.Context(), share.Share{Cid: r.root}, terms)
	must.Succeed(r.t, err)
	return s.Newest().Secret
}

// restore adopts all shares of another state.
func (r repo) restore(from ds.Batching) repo {
	saved, err := r.Saved(r.t.Context(), from)
	must.Succeed(r.t, err)
	for _, s := range saved {
		_, err := s.Adopt(r.t.Context())
		must.Succeed(r.t, err)
	}
	return r
}

func (r repo) expect(when string, want ...ticket.Secret) {
	r.t.Helper()
	s, err := r.Get(r.t.Context(), r.root)
	if len(s.Tickets) != len(want) || errors.Is(err, share.ErrNotShared) != (len(want) == 0) {
		r.t.Fatalf("%s: %d tickets, %v; want %d", when, len(s.Tickets), err, len(want))
	}
	for i, t := range s.Tickets {
		if t.Secret != want[i] {
			r.t.Errorf("%s: ticket %d is another one", when, i)
		}
	}
}

func TestNoBackupRevivesATicket(t *testing.T) {
	r := open(t, nil)
	wrong, right := r.issue(share.Ticket{}), r.issue(share.Ticket{})
	older := open(t, nil).restore(r.state)
	older.expect("restored", wrong, right)
	_, err := r.Withdraw(t.Context(), wrong.ID())
	must.Succeed(r.t, err)
	open(t, r.state).restore(older.state).expect("an older backup", right)
	open(t, nil).restore(r.state).restore(older.state).expect("a later backup, then an older one", right)
	older.restore(r.state).expect("an older backup, then a later one", right)
	must.Succeed(r.t, r.Unshare(t.Context(), r.root))
	older.restore(r.state).expect("all withdrawn")
	if len(older.removed) != 1 {
		t.Error("the blocks of the withdrawn share stay")
	}
}

func TestTicketsEndOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, nil)
		go r.Run(t.Context())
		synctest.Wait()
		began := time.Now()
		first := r.issue(share.Ticket{Expires: began.Add(5 * time.Second), Legacy: true})
		second := r.issue(share.Ticket{Expires: began.Add(9 * time.Second)})
		r.expect("issued", first, second)
		<-time.After(5 * time.Second)
		r.expect("first expired", second)
		if roots, err := r.Roots(t.Context()); err != nil || roots[0].Audience != retain.TicketHolders {
			t.Errorf("without the legacy ticket: %+v, %v", roots, err)
		}
		if <-r.removed; time.Since(began) != 9*time.Second {
			t.Errorf("removed after %v", time.Since(began))
		}
	})
}

// format1 is the record of a share in repo format 1.
type format1 struct {
	Cid    cid.Cid       `json:"cid"`
	Name   string        `json:"name"`
	Secret ticket.Secret `json:"secret"`
}

func (f format1) RootCid() cid.Cid { return f.Cid }

func TestFormat1SharesAreLegacy(t *testing.T) {
	r := open(t, nil)
	ledger, err := retain.OpenLedger[format1](t.Context(), r.state, false, "/shares", "/sharesummary")
	must.Succeed(r.t, err)
	old := format1{r.root, "letter", ticket.Secret{7}}
	must.Succeed(r.t, ledger.Update(t.Context(), r.root, func(format1) format1 { return old }))
	restored := open(t, nil).restore(r.state)
	if root := must.Get(open(t, restored.state).Root(t.Context(), r.root)); root.Audience != retain.TicketHolders || len(root.Advertise) > 0 {
		t.Errorf("paused: got %+v", root)
	}
	must.Get(restored.Resume(t.Context(), r.root))
	for _, r := range []repo{restored, open(t, r.state)} {
		r.expect("kept", old.Secret, r.issue(share.Ticket{Name: "letter"}))
		s, err := r.Get(t.Context(), r.root)
		if root := s.Root(); err != nil || !s.Legacy() || s.Tickets[0].Name != "letter" || root.Audience != retain.Everyone || len(root.Advertise) != 2 {
			t.Errorf("got %+v, %v", s, err)
		}
	}
}

func TestTicketBeyondTheLimitIsRefused(t *testing.T) {
	r := open(t, nil)
	var issued []ticket.Secret
	for range 256 {
		issued = append(issued, r.issue(share.Ticket{}))
	}
	if _, err := r.Issue(t.Context(), share.Share{Cid: r.root}, share.Ticket{}); err == nil || !strings.Contains(err.Error(), "limit of 256 tickets") {
		t.Errorf("a further ticket: %v", err)
	}
	r.expect("at the limit", issued...)
}

func TestShareBeyondTheLimitIsRefused(t *testing.T) {
	testbed.Long(t)
	r := open(t, nil)
	issue := func(n int) error {
		root := must.Get(block.New(fmt.Append(nil, n), block.Prefix{Codec: cid.Raw})).Cid()
		_, err := r.Issue(t.Context(), share.Share{Cid: root}, share.Ticket{})
		return err
	}
	for n := range 1 << 16 {
		must.Succeed(t, issue(n))
	}
	if err := issue(-1); !errors.Is(err, share.ErrSharesMax) {
		t.Errorf("a further share: %v", err)
	}
	must.Succeed(t, issue(0)) // a further ticket of an existing one
}
