package doctor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

const private = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy"

// fakeTickets holds all content for private, and ends each proof alike.
type fakeTickets struct {
	Tickets
	err error
}

func (f fakeTickets) Unlisted(cid.Cid) (cid.Cid, bool) { return cid.Undef, true }

func (f fakeTickets) Introduce(context.Context, peer.ID, cid.Cid) error { return f.err }

type countingAsker struct{ asked int }

func (a *countingAsker) Ask(context.Context, peer.ID, cid.Cid) (bool, error) {
	a.asked++
	return true, nil
}

// A peer hears a private CID only after it has proven the ticket.
func TestProofComesBeforeTheCID(t *testing.T) {
	net, err := mocknet.FullMeshConnected(2)
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	h, other, root := net.Hosts()[0], net.Hosts()[1], cid.MustParse(private)
	for _, c := range []struct {
		tickets fakeTickets
		asked   int
		verdict string
	}{
		{fakeTickets{}, 1, "can be fetched"},
		{fakeTickets{err: errors.New("no proof")}, 0, "proves the ticket"},
		{fakeTickets{err: ticket.ErrWithdrawn}, 0, "has withdrawn"},
	} {
		asker := new(countingAsker)
		d := Doctor{Tickets: c.tickets, Network: Network{Host: h, Paths: nat.NewPaths(h.Network(), nat.Streams{}), Exchange: asker}}
		got := d.askHolder(t.Context(), peer.AddrInfo{ID: other.ID()}, root, root)
		if f := verdict(search{}, []holder{got}); asker.asked != c.asked || !strings.Contains(f.Found, c.verdict) {
			t.Errorf("asked %d times, and says %q; want %d and %q", asker.asked, f.Found, c.asked, c.verdict)
		}
	}
}

type silentDHT struct{ DHT }

func (silentDHT) Provided(context.Context, cid.Cid) (time.Time, bool, error) {
	return time.Time{}, false, nil
}

func TestNoAdviceToPublishPrivateContent(t *testing.T) {
	d := Doctor{Tickets: fakeTickets{}, Network: Network{DHT: silentDHT{}}}
	if f := d.checkProvided(t.Context(), cid.MustParse(private)); strings.Contains(f.Found+f.Do, private) {
		t.Errorf("got %+v", f)
	}
}
