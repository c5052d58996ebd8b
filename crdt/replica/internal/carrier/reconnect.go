package carrier

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// ErrRedeemed means that a ticket is used, expired or unknown to its issuer.
var ErrRedeemed = errors.New("ticket is not valid any more")

// ErrGaveUp means that an issuer, lost in the middle of a Join, has not come back in time.
var ErrGaveUp = fmt.Errorf("the rest of the document is %w", block.ErrNotFound)

// Connect connects to a ticket's issuer. A resumed Join waits for an issuer that is away.
func (d *Doc) Connect(ctx context.Context, issuer peer.AddrInfo) error {
	h, patience, began := d.station.Host, redial.PatienceOf(ctx), time.Now()
	err := redial.Connect(ctx, h, issuer)
	if err == nil {
		err = redial.Direct(ctx, h, issuer.ID)
	}
	if err != nil && patience.Resumed {
		err = d.awaitIssuer(ctx, issuer, began.Add(patience.Limit), err)
	} else if err != nil {
		err = d.explainDial(err)
	}
	if err != nil {
		return err
	}
	for _, c := range h.Network().ConnsToPeer(issuer.ID) {
		if !c.Stat().Opened.Before(began) {
			netpath.Heard(h, c) // the handshake shows that the issuer is alive
		}
	}
	patience.Tell(redial.Moving)
	return nil
}

func (d *Doc) explainDial(err error) error {
	own, _ := d.station.Host.Network().InterfaceListenAddresses() // they only improve the error message
	return dialerr.Explain("the ticket's issuer", err, own)
}

// WithReconnect calls request. If the issuer is lost after it has answered, WithReconnect redials it and calls request
// again, for as long as the redial.Patience of ctx allows without progress. request reports whether it has made
// progress.
func (d *Doc) WithReconnect(ctx context.Context, issuer peer.AddrInfo, request func() (moved bool, err error)) error {
	h, patience := d.station.Host, redial.PatienceOf(ctx)
	began, begun := time.Now().Add(-silence.QuietTime), patience.Resumed // the issuer may just have answered the step before
	for end := (time.Time{}); ; patience.Tell(redial.Moving) {
		before := h.Network().ConnsToPeer(issuer.ID)
		moved, err := request()
		// After the machine has slept, a stream times out before its connection is known to be dead.
		silent := isTimeout(err)
		lost := d.HasLost(issuer.ID, before, err)
		begun = begun || netpath.HeardSince(h, issuer.ID, began)
		if err == nil || patience.Limit <= 0 || !lost || !begun || IsRefusal(err) || ctx.Err() != nil {
			return err
		}
		if moved || end.IsZero() {
			end = time.Now().Add(patience.Limit)
		}
		// A daemon that stops resets its streams before it closes its connections. If the connections stay open, the
		// reset was deliberate.
		if backoff.Sleep(ctx, redial.Pause) && !silent && len(before) > 0 && !slices.ContainsFunc(before, network.Conn.IsClosed) {
			return err
		}
		if err := d.awaitIssuer(ctx, issuer, end, err); err != nil {
			return err
		}
	}
}

// HasLost reports whether the loss of a peer explains a request's error. before holds the connections that existed when
// the request began.
func (d *Doc) HasLost(p peer.ID, before []network.Conn, err error) bool {
	isCut := !redial.Connected(d.station.Host, p) || slices.ContainsFunc(before, network.Conn.IsClosed)
	return isCut || isTimeout(err) || errors.Is(err, network.ErrReset)
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}

// awaitIssuer redials an issuer until end; why is the error with which it was lost. It returns the latest error as soon
// as another member has supplied the document.
func (d *Doc) awaitIssuer(ctx context.Context, issuer peer.AddrInfo, end time.Time, why error) error {
	patience, supplied := redial.PatienceOf(ctx), d.completePulls.Load()
	for time.Now().Before(end) {
		patience.Tell(redial.PeerAway)
		err := redial.Dial(ctx, d.station.Host, issuer)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil {
			why = d.explainDial(err)
		}
		switch {
		case d.completePulls.Load() != supplied, dialerr.Of(err) == dialerr.Banned, d.stored.Forgotten():
			return why
		case !backoff.Sleep(ctx, redial.Pause):
			return fmt.Errorf("wait for the issuer to come back: %w: %w", why, ctx.Err())
		}
	}
	return fmt.Errorf("%w after a wait of %s: %w", ErrGaveUp, patience.Limit, why)
}

// IsRefusal reports whether err is an issuer's final refusal of a ticket.
func IsRefusal(err error) bool {
	return station.HasStatus(err, wire.Unknown) || errors.Is(err, ErrRedeemed)
}
