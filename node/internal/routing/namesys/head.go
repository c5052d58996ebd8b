package namesys

import (
	"context"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
)

// A Head is an IPNS record that names the newest version of a live share. It passes between the holders of a ticket,
// and no System stores, renews or routes it. The zero Head precedes all others.
type Head struct {
	Root     cid.Cid `json:"root"`
	Sequence uint64  `json:"sequence"`
	Record   []byte  `json:"record"`
}

// Next signs the head that follows h. It is numbered by the clock, as after a restore, so a publisher never counts
// backwards even if its repo was copied back by hand.
func (h Head) Next(key crypto.PrivKey, root cid.Cid) (Head, error) {
	r, err := sign(key, Record{Value: "/ipfs/" + root.String(), Sequence: max(h.Sequence+1, clockSequence())}, LifetimeDefault)
	return Head{root, r.Sequence, r.Data}, err
}

// ParseHead verifies a head against the CID of its key. It accepts an expired record, since followers outlast their publisher.
func ParseHead(key cid.Cid, record []byte) (Head, error) {
	id, err := peer.FromCid(key)
	if err != nil {
		return Head{}, invalidError{err}
	}
	r, err := parseRecord(id, record)
	if err != nil {
		return Head{}, err
	}
	root, err := cid.Decode(strings.TrimPrefix(r.Value, "/ipfs/"))
	if err != nil || block.Check(root) != nil {
		return Head{}, invalid("the head of %s names no block", r.Name)
	}
	return Head{root, r.Sequence, record}, nil
}

// Newest is a fresh Resolve that also returns the sequence number of the first name's record, or 0 for a domain.
func (s *System) Newest(ctx context.Context, p Path) (value string, sequence uint64, err error) {
	value = p.String()
	if s.o.Refuse != nil {
		err = s.o.Refuse(value)
	}
	if err == nil && p.id != "" {
		var r Record
		r, err = s.lookup(ctx, p.id, true)
		value, sequence = strings.TrimSuffix(r.Value, "/")+p.Rest, r.Sequence
	}
	if err == nil && IsPath(value) {
		value, err = s.Resolve(ctx, value, ResolveOptions{Fresh: true})
	}
	return value, sequence, err
}
