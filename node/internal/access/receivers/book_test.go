package receivers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// issuer is a Book whose tickets are valid unless they are in ended.
type issuer struct {
	*Book
	host  host.Host
	root  cid.Cid
	ended map[string]time.Time
}

func newIssuer(t *testing.T) *issuer {
	net := mocknet.New()
	t.Cleanup(func() { _ = net.Close() })
	i := &issuer{host: must.Get(net.GenPeer()), ended: make(map[string]time.Time),
		root: cid.MustParse("bafkreifwe6xvptsdamveoqjifwozm7y3u3p4omb7fbifxkkemi6uhqxshq")}
	i.Book = New(Options{State: dssync.MutexWrap(ds.NewMapDatastore()), Logger: slog.New(slog.DiscardHandler),
		Fate: func(_ context.Context, _ cid.Cid, id string) (bool, time.Time, error) {
			at, ended := i.ended[id]
			return !ended, at, nil
		}})
	return i
}

func (i *issuer) note(t *testing.T, ticket string) peer.ID {
	p := test.RandPeerIDFatal(t)
	i.Note(i.host, Receiver{Root: i.root, Ticket: ticket, Peer: p})
	return p
}

func TestOnlyRecentWithdrawalsAreOwed(t *testing.T) {
	i := newIssuer(t)
	for _, ticket := range []string{"valid", "expired", "withdrawn", "long ago"} {
		i.note(t, ticket)
	}
	must.Succeed(t, i.save(t.Context(), i.host))
	i.note(t, "withdrawn") // it counts before it is saved
	i.ended = map[string]time.Time{"expired": {}, "withdrawn": time.Now(), "long ago": time.Now().Add(-owedTimeMax - time.Hour)}

	untold := must.Get(i.Untold(t.Context(), []cid.Cid{i.root, i.root}))
	if len(untold) != 2 || untold[0].Ticket != "withdrawn" || untold[1].Ticket != "withdrawn" {
		t.Errorf("got %+v", untold)
	}
	if stored := must.Get(read(t.Context(), i.o.State, ds.NewKey(recordPrefix))); len(stored) != 2 {
		t.Errorf("%d records are left, want the valid and the withdrawn one", len(stored))
	}
}

func TestCrowdOfOneTicketDisplacesNoOtherReceiver(t *testing.T) {
	i := newIssuer(t)
	i.note(t, "quiet")
	for range perTicketMax + 5 {
		i.note(t, "crowded")
	}
	must.Succeed(t, i.save(t.Context(), i.host))
	for ticket, want := range map[string]int{"quiet": 1, "crowded": perTicketMax} {
		if got := must.Get(read(t.Context(), i.o.State, shareKey(i.root).ChildString(ticket))); len(got) != want {
			t.Errorf("%s: %d receivers, want %d", ticket, len(got), want)
		}
	}
}

func TestOnlyAnAnswerSettlesANotice(t *testing.T) {
	i := newIssuer(t)
	away, mute := i.note(t, "a"), i.note(t, "a")
	i.note(t, "a")
	i.ended["a"] = time.Now()
	failFor := func(chosen, p peer.ID) error {
		if p == chosen {
			return errors.New("no answer")
		}
		return nil
	}
	line := Line{Host: i.host,
		Dial: func(_ context.Context, r Receiver) error { return failFor(away, r.Peer) },
		Send: func(_ context.Context, _ host.Host, p peer.ID, _ []byte) error { return failFor(mute, p) }}

	left := must.Get(i.Tell(t.Context(), line, nil))
	for _, r := range left {
		if r.Peer != away && r.Peer != mute {
			t.Errorf("%s has answered, and is still owed", r.Peer)
		}
	}
	if len(left) != 2 {
		t.Errorf("%d are left, want 2", len(left))
	}
}

func TestRefusedReceiverIsOwedButNotReported(t *testing.T) {
	i := newIssuer(t)
	p := test.RandPeerIDFatal(t)
	i.Note(i.host, Receiver{Root: i.root, Ticket: "a", Peer: p, Proof: []byte("of a")})
	must.Succeed(t, i.save(t.Context(), i.host))
	i.ended["a"] = time.Now()

	i.Refused(p, []byte("of another ticket"))
	if untold := must.Get(i.Untold(t.Context(), nil)); len(untold) != 1 {
		t.Errorf("after another refusal: got %+v", untold)
	}
	i.Refused(p, []byte("of a"))
	for _, b := range []*Book{i.Book, New(i.o)} {
		if untold, owed := must.Get(b.Untold(t.Context(), nil)), must.Get(b.allOwed(t.Context(), nil)); len(untold) > 0 || len(owed) != 1 {
			t.Errorf("%d are reported and %d owed, want 0 and 1", len(untold), len(owed))
		}
	}
}

func TestDebtsBeyondTheLimitWait(t *testing.T) {
	testbed.Long(t)
	i := newIssuer(t)
	var list []Receiver
	for n := range debtsMax + 5 {
		id := peer.ID(must.Get(multihash.Sum(fmt.Append(nil, n), multihash.SHA2_256, -1)))
		list = append(list, Receiver{Root: i.root, Ticket: fmt.Sprint(n / perTicketMax), Peer: id, Issuer: i.host.ID()})
		i.ended[list[n].Ticket] = time.Now()
	}
	must.Succeed(t, i.write(t.Context(), list), i.catchUp(t.Context(), i.host))

	var told []Receiver
	for _, d := range i.debts {
		told = slices.AppendSeq(told, maps.Values(d.notices))
	}
	must.Succeed(t, i.forget(t.Context(), told))
	i.startAttempts(t.Context(), Line{Host: i.host}, nil) // it drops the settled debts
	must.Succeed(t, i.catchUp(t.Context(), i.host))
	if len(told) != debtsMax || len(i.debts) != 5 {
		t.Errorf("%d receivers were sought at first, and then %d; want %d and 5", len(told), len(i.debts), debtsMax)
	}
}

func TestReceiverBeyondTheUnsavedOnesIsReported(t *testing.T) {
	i, log := newIssuer(t), new(strings.Builder)
	i.o.Logger = slog.New(slog.NewTextHandler(log, nil))
	for range unsavedMax + 1 {
		i.note(t, "a")
	}
	if len(i.unsaved) != unsavedMax || strings.Count(log.String(), "cannot remember a receiver") != 1 {
		t.Errorf("%d wait for the disk, and the log is %q", len(i.unsaved), log)
	}
}

func TestTellReachesMoreThanItDialsAtATime(t *testing.T) {
	i := newIssuer(t)
	for range 3 * tellsMax {
		i.note(t, "a")
	}
	i.ended["a"] = time.Now()
	line := Line{Host: i.host,
		Dial: func(context.Context, Receiver) error { return nil },
		Send: func(context.Context, host.Host, peer.ID, []byte) error { return nil }}
	if left := must.Get(i.Tell(t.Context(), line, nil)); len(left) > 0 {
		t.Errorf("%d are left", len(left))
	}
}

func TestStrangersCannotHideAnUntoldReceiver(t *testing.T) {
	i := newIssuer(t)
	i.note(t, "a")
	i.ended["a"] = time.Now()
	for n := range 2 * heardMax {
		i.Refused("stranger", fmt.Append(nil, n))
	}
	if untold := must.Get(i.Untold(t.Context(), nil)); len(untold) != 1 || len(i.heard) > heardMax {
		t.Errorf("%d are reported, among %d signs", len(untold), len(i.heard))
	}
}
