// Package weblink keeps web links: keys that open a ticket's content to a browser. A Sender records the links of the
// tickets that its node has issued, and serves those for the local network. A host serves the links of other peers, as
// a receiver of their tickets. node/internal/web/site answers the requests of both.
//
// A host stores no links. Each sender leases them: it sends its whole list whenever that changes, and again before the
// lease ends. The same message thus adds and withdraws links, restores them after a restart, and keeps a connection
// open through the sender's NAT.
//
// Read sender.go first, then lease.go and host.go for the two sides of a lease. A host also reports visits (report.go),
// asks for thumbnails (thumbnail.go), and carries links for uploads (tunnel.go).
//
// Invariant: no link outlives its ticket by more than leaseTime, even if the ticket was withdrawn offline.
package weblink

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
)

// leaseProtocol carries one leaseRequest and one leaseAnswer, as JSON.
const leaseProtocol = "/p2pnode/web/1"

type leaseRequest struct {
	Tickets []string `json:"tickets"`
	// Dates are those of the links in Unix seconds, by the ID of their tickets.
	Dates map[string]int64 `json:"dates,omitempty"`
}

type leaseAnswer struct {
	Origin string `json:"origin,omitempty"` // of the links; empty if the host does not serve this sender
}

const (
	// leaseTime is how long a host serves links without a renewal. It lets one renewal fail.
	leaseTime     = 45 * time.Second
	renewInterval = leaseTime / 3
	// streamTime is how long a peer may take for a request or an answer.
	streamTime = 10 * time.Second
	// linksMax is how many links a sender has. messageSizeMax, in bytes, fits their tickets.
	linksMax       = 256
	messageSizeMax = linksMax << 10
)

// Options connect links to their node. All fields are required.
type Options struct {
	ID      peer.ID
	State   ds.Datastore
	Local   block.Getter // the stored blocks
	Holders *holders.Holders
	Life    *lifetime.Lifetime
	Logger  *slog.Logger
	Sent    *atomic.Int64 // counts the bytes that go to visitors
	Host    host.Host     // nil on an offline node, which can only restore links
	// Connect dials a multiaddr with a peer ID.
	Connect func(ctx context.Context, addr string) error
	// Open returns the newest content of a ticket of Holders, for as long as ctx lasts.
	Open func(ctx context.Context, t ticket.Ticket) (site.Content, error)
}

// KeyOf returns the key of a link, which does not reveal the ticket. The sender's ID keeps another holder of the
// ticket from taking over a link at a host. It is empty for the local network.
func KeyOf(secret ticket.Secret, sender peer.ID) string {
	mac := hmac.New(sha256.New, secret[:])
	mac.Write([]byte("p2pnode web link\x00" + sender))
	return strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(mac.Sum(nil)[:16]))
}

// Detach removes the handlers that OpenSender and Host have given to a libp2p host.
func Detach(h host.Host) {
	h.RemoveStreamHandler(possessionProtocol)
	h.RemoveStreamHandler(leaseProtocol)
	h.RemoveStreamHandler(reportProtocol)
	h.RemoveStreamHandler(tunnelProtocol)
	h.RemoveStreamHandler(thumbnailProtocol)
}
