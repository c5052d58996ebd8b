// Package share is the root set of shares: DAGs that are kept while at least one of their tickets is valid. A share lets
// a user give content to chosen peers, and take it back.
//
// A [Set] issues, expires and withdraws (revokes) tickets. Each share is one record in a retain.Ledger, and so one
// retain.Root. Its audience is the ticket holders, or everyone while it has a public or legacy ticket. Each ticket adds
// the key of one provider record. Before the first ticket that needs proof is issued, all blocks of the share are
// labelled private (package labels). Package holders handles all communication with peers.
//
// Read share.go first, for the records, and then set.go. withdrawal.go and expiry.go end tickets, and tombstones.go
// remembers the withdrawn ones. A restored ticket is paused (pause.go). index.go lets each of these read only its own share; it is derived from the records, and
// any doubt rebuilds it. A live share is one whose content has versions. It is filed under a key, which signs the head
// of each version (live.go).
//
// Invariant: a withdrawn ticket never becomes valid again, even if its content is shared again or restored. A repo
// that cannot know of the withdrawal has the ticket paused.
package share

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Ticket is the issuer's record of a ticket.
type Ticket struct {
	Secret  ticket.Secret `json:"secret"`
	Name    string        `json:"name,omitempty"`
	Created time.Time     `json:"created"`
	Expires time.Time     `json:"expires,omitzero"`
	Public  bool          `json:"public,omitempty"` // the root is advertised, and served to everyone
	Legacy  bool          `json:"legacy,omitempty"` // no longer issued; the root is not advertised, but served to everyone

	Internet bool `json:"internet,omitempty"` // its holders meet through the public IPFS network
	Paused   bool `json:"paused,omitempty"`   // it lets nobody read: see pause.go
}

// NeedsProof reports whether the ticket is the permission to read.
func (t Ticket) NeedsProof() bool { return !t.Public && !t.Legacy }

// keepsPrivate reports whether the share's blocks would be private if this were its only ticket.
func (t Ticket) keepsPrivate() bool { return t.NeedsProof() || t.Paused }

func (t Ticket) expired(now time.Time) bool { return !t.Expires.IsZero() && !now.Before(t.Expires) }

// Share is a root with its tickets.
type Share struct {
	Cid     cid.Cid   `json:"cid"`
	Size    uint64    `json:"size"` // bytes
	Folder  bool      `json:"folder,omitempty"`
	InPlace bool      `json:"in_place,omitempty"` // its leaves may lie in the user's files alone
	Created time.Time `json:"created"`
	Tickets []Ticket  `json:"tickets,omitempty"` // oldest first
	Live    Live      `json:"live,omitzero"`
}

// Newest returns the ticket that was issued last, or the zero Ticket.
func (s Share) Newest() Ticket {
	if len(s.Tickets) == 0 {
		return Ticket{}
	}
	return s.Tickets[len(s.Tickets)-1]
}

// Public reports whether a ticket has the root advertised.
func (s Share) Public() bool {
	return slices.ContainsFunc(s.Tickets, func(t Ticket) bool { return t.Public })
}

// Legacy reports whether a legacy ticket has the blocks served by CID.
func (s Share) Legacy() bool {
	return slices.ContainsFunc(s.Tickets, func(t Ticket) bool { return t.Legacy })
}

// Expires returns when the last ticket expires, or zero if one never does.
func (s Share) Expires() (last time.Time) {
	for _, t := range s.Tickets {
		if t.Expires.IsZero() {
			return time.Time{}
		}
		if t.Expires.After(last) {
			last = t.Expires
		}
	}
	return last
}

// Ticket returns t as its receiver gets it, without the network and the issuer.
func (s Share) Ticket(t Ticket) ticket.Ticket {
	if s.IsLive() {
		s.Size = 0 // the ticket stays the same
	}
	return ticket.Ticket{Root: s.Cid, Name: t.Name, Size: s.Size, Folder: s.Folder, Secret: t.Secret, Expires: t.Expires,
		Proof: t.NeedsProof() || t.Internet || s.IsLive(), Internet: t.Internet, Live: s.IsLive()}
}

// Root returns the share's DAG, its audience and the keys of its provider records.
func (s Share) Root() retain.Root {
	r := retain.Root{Cid: s.Content(), Key: s.Cid, Name: s.Newest().Name, InPlace: s.InPlace, Audience: retain.TicketHolders}
	working := s.without(isPaused)
	for _, t := range working.Tickets {
		r.Advertise = append(r.Advertise, t.Secret.Key())
	}
	if working.Public() {
		r.Advertise = append(r.Advertise, r.Cid)
	}
	if working.Public() || working.Legacy() {
		r.Audience, r.MayTurnPrivate = retain.Everyone, slices.ContainsFunc(s.Tickets, Ticket.keepsPrivate)
	}
	return r
}

func (s Share) ticketIDs() (ids []string) {
	for _, t := range s.Tickets {
		ids = append(ids, t.Secret.ID())
	}
	return ids
}

// without returns the share less some tickets.
func (s Share) without(drop func(Ticket) bool) Share {
	s.Tickets = slices.DeleteFunc(slices.Clone(s.Tickets), drop)
	return s
}

// record is a Share in the ledger. Releases up to 0.6.0 have written some with the fields of their only ticket in place of
// the list.
type record struct {
	Share
	Secret  ticket.Secret `json:"secret,omitzero"`
	Name    string        `json:"name,omitempty"`
	Until   time.Time     `json:"expires,omitzero"`
	Provide bool          `json:"public,omitempty"`
}

// RootCid implements retain.Record.
func (r record) RootCid() cid.Cid { return r.Cid }

func (r record) share() Share {
	if r.Secret != (ticket.Secret{}) {
		r.Tickets = []Ticket{{Secret: r.Secret, Name: r.Name, Created: r.Created, Expires: r.Until, Public: r.Provide, Legacy: !r.Provide}}
	}
	return r.Share
}
