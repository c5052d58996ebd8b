package holders

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Internet is the public side of a node, through which the holders of internet tickets meet.
type Internet interface {
	// Review applies a change of InternetKeys.
	Review()
	// Meet prepares for a dial to the issuer of a received ticket.
	Meet(issuer peer.AddrInfo)
	// FindPeer looks up and dials such an issuer in the public network.
	FindPeer(context.Context, peer.ID) (peer.AddrInfo, error)
	// Outsider reports whether a peer may have nothing but the content of the tickets that it proves.
	Outsider(peer.ID) bool
}

// InternetKeys returns the sorted keys of the valid internet tickets that this node has issued or fetches by,
// and whether such a fetch runs. It does not wait for Load.
func (h *Holders) InternetKeys() (keys []cid.Cid, fetching bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for t := range h.ring.internet {
		if t.ended() == nil {
			keys = append(keys, t.key)
		}
	}
	for s := range h.sessions {
		if t := s.ticket; t.Internet && !t.issued {
			fetching = true
			if time.Since(t.since) > announceDelay {
				keys = append(keys, t.key)
			}
		}
	}
	slices.SortFunc(keys, func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) })
	return slices.Compact(keys), fetching
}

// IsInternetKey reports whether a key is that of an internet ticket.
func (h *Holders) IsInternetKey(key cid.Cid) bool {
	t := lookup(h, func(r keyring) *heldTicket { return r.withKey(key) })
	return t != nil && t.Internet
}

// meetIssuer turns the public side on for a fetch by a received internet ticket, as after a restart.
func (h *Holders) meetIssuer(t *heldTicket) {
	if h.net.Internet != nil && t.Internet && !t.issued && t.ended() == nil {
		h.net.Internet.Meet(t.Peer)
	}
}

func (h *Holders) reviewInternet() {
	if h.net.Internet != nil {
		h.net.Internet.Review()
	}
}

func (h *Holders) isOutsider(p peer.ID) bool {
	return h.net.Internet != nil && h.net.Internet.Outsider(p)
}
