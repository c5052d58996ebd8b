package outage

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/quic-go/quic-go"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestProviderBehindARelayGetsAThirdSeriesOfPunches(t *testing.T) {
	const seriesTime = 22 * time.Second // with the search and the dial
	for cause, want := range map[error]int{dialerr.ErrNoHole: 3, errors.New("no answer"): 2} {
		w := New(Options{}).New(Fetch{Patience: redial.Patience{Limit: time.Hour}})
		missing := new(exchange.NotFoundError)
		missing.Reason.Phase, missing.Reason.Undialable, missing.Reason.DialErr = exchange.PhaseUndialable, 60, cause

		attempts := 0
		for goesOn := true; goesOn; goesOn = w.seeksFirstContact(missing) {
			if attempts > 0 {
				missing.Reason.DialErr = nil // a later attempt may report another provider
			}
			attempts++
			w.created = w.created.Add(-seriesTime)
		}
		if attempts != want {
			t.Errorf("%v: got %d attempts, want %d", cause, attempts, want)
		}
	}
}

// The connection may be too brief for the watch to see it.
func TestIssuerThatGaveUpAHandshakeIsTriedAgain(t *testing.T) {
	hosts := must.Get(mocknet.WithNPeers(2))
	defer hosts.Close()
	waits := New(Options{Host: hosts.Hosts()[0]})
	issued := &Ticket{Contact: func() (running, slow bool) { return false, false }}
	issued.Issuer.ID = hosts.Hosts()[1].ID()

	for cause, want := range map[error]bool{new(quic.StatelessResetError): true, errors.New("protocols not supported"): false} {
		w := waits.New(Fetch{Ticket: issued, Patience: redial.Patience{Limit: time.Hour}})
		missing := new(exchange.NotFoundError)
		missing.Reason.Phase, missing.Reason.DialErr = exchange.PhaseUndialable, fmt.Errorf("agree on a protocol: %w", cause)
		if got := w.seeksFirstContact(missing); got != want {
			t.Errorf("%v: tried again: got %t, want %t", cause, got, want)
		}
	}
}

// The smallest source may be the only one that has the rest.
func TestEverySourceIsAwaitedUnlessBanned(t *testing.T) {
	const count, banned = 50, 30
	w := New(Options{}).New(Fetch{})
	var progress exchange.Progress
	for i := range count {
		progress.Sources = append(progress.Sources, exchange.Source{Peer: peer.ID(fmt.Sprint(i)), Bytes: 1})
	}
	for _, s := range progress.Sources[:banned] {
		w.ban(s.Peer)
	}
	if got := len(w.sources(progress)); got != count-banned {
		t.Errorf("%d sources are awaited, want %d", got, count-banned)
	}
}
