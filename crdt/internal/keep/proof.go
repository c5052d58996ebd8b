package keep

import (
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// Proof is a document's membership, verified from its amendments alone.
type Proof struct {
	*authority.View
	Creator    commit.Author // signed the first commit
	First      block.Block
	Amendments int           // distinct ones
	Blocks     []block.Block // as they were given
}

// Creator returns the author that a document's first commit names. It verifies no signature.
func Creator(doc commit.ID, first block.Block) (commit.Author, error) {
	c, id, err := commit.Decode(first)
	if err != nil {
		return commit.Author{}, err
	}
	if id != doc || c.Envelope == nil {
		return commit.Author{}, fmt.Errorf("commit %s is not the first of the private document %s: %w", id, doc, ErrMalformed)
	}
	return c.Author, nil
}

// Prove verifies amendments, given parents first. Repeated ones are ignored.
func Prove(doc commit.ID, amendments []block.Block) (*Proof, error) {
	if len(amendments) == 0 {
		return nil, fmt.Errorf("verify membership of %s: no amendment: %w", doc, ErrMalformed)
	}
	var roster authority.Roster
	for _, b := range amendments {
		if err := roster.Prove(doc, b); err != nil {
			return nil, fmt.Errorf("verify membership of %s: %w: %w", doc, ErrMalformed, err)
		}
	}
	first := roster.Entry(0)
	return &Proof{roster.View(roster.All()), first.Author, first.Block, roster.Len(), amendments}, nil
}

// Payer returns the served owner that is charged for a document when the member asker offers it.
//
// Cards are public, so anyone can make a served device the owner of a document, or claim its person. Only a key that
// has acted counts: the asker's, which the connection has proven, or the creator's, which has signed the first commit.
// The creator still counts after a recovery has replaced it.
func (l *Ledger) Payer(p *Proof, asker commit.Author) (commit.Author, bool) {
	if p.Role(asker) >= commit.Owner && l.Serves(asker) {
		return asker, true
	}
	return p.Creator, l.Serves(p.Creator)
}

// HadKeys reports whether verified amendments have ever granted a device more than keeping. Its copy of the document is
// then its own, and no member may have it dropped by making the device a keeper and removing it.
func HadKeys(amendments []block.Block, device commit.Author) bool {
	return slices.ContainsFunc(amendments, func(b block.Block) bool {
		return slices.ContainsFunc(amendmentOf(b).Grants, func(g commit.Grant) bool { return g.Card.Device == device && !g.Keeper })
	})
}

// addrsMax bounds the addresses that are dialed for one keeper.
const addrsMax = 16

// Addrs returns the addresses of each device that verified amendments have ever made a keeper, the newest first.
func Addrs(amendments *authority.Roster) map[commit.Author][]string {
	var all map[commit.Author][]string
	for i := amendments.Len() - 1; i >= 0; i-- {
		e := amendments.Entry(i)
		for _, g := range e.Grants {
			if !g.Keeper || g.Card.Device == e.Author { // a grant to its own author is a workspace's stamp
				continue
			}
			if all == nil {
				all = make(map[commit.Author][]string)
			}
			list := all[g.Card.Device]
			for addr := range strings.FieldsSeq(g.Addrs) {
				if len(list) < addrsMax && !slices.Contains(list, addr) {
					list = append(list, addr)
				}
			}
			all[g.Card.Device] = list
		}
	}
	return all
}

// UpToRemoval returns the shortest prefix of verified amendments that holds all grants to a device, and leaves it
// without a role. A removed keeper is shown no later change of membership.
func UpToRemoval(amendments []block.Block, device commit.Author) []block.Block {
	lastGrant := 0
	for i, b := range amendments {
		if slices.ContainsFunc(amendmentOf(b).Grants, func(g commit.Grant) bool { return g.Card.Device == device }) {
			lastGrant = i
		}
	}
	var roster authority.Roster
	for i, b := range amendments {
		c, id, err := commit.Decode(b)
		if err != nil {
			break
		}
		roster.Add(authority.Entry{ID: id, Author: c.Author, Amendment: amendmentOf(b)})
		if i >= lastGrant && roster.View(roster.All()).Role(device) == commit.None {
			return amendments[:i+1]
		}
	}
	return amendments
}

// amendmentOf returns the amendment in a verified commit.
func amendmentOf(b block.Block) *commit.Amendment {
	if c, _, err := commit.Decode(b); err == nil && c.Envelope != nil {
		if control, err := commit.ParseControl(c); err == nil && control.Amendment != nil {
			return control.Amendment
		}
	}
	return new(commit.Amendment)
}
