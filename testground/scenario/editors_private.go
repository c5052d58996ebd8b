package scenario

import (
	"bytes"
	"context"
	"crypto/ed25519"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/testground/sim"
)

// beginPrivate has one peer make a private document in which all may write. The others import it, so they begin without
// any member's address.
func (e *editing) beginPrivate(ctx context.Context, peers []*sim.Peer) error {
	o := replica.PrivateOptions{Recovery: commit.NewCard(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), commit.Person{})}
	all := make([]*replica.Replica, len(peers))
	for i, p := range peers {
		var err error
		if all[i], err = p.Node().Docs(); err != nil {
			return err
		}
		o.Members = append(o.Members, commit.Grant{Card: all[i].Card(), Role: commit.Write})
	}
	o.Members = o.Members[1:]
	d, err := all[0].CreatePrivate(ctx, "", o)
	if err != nil {
		return err
	}
	e.id = d.ID()
	if _, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set("title", "editors"); return nil }); err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := d.Export(ctx, &archive); err != nil {
		return err
	}
	for _, docs := range all[1:] {
		if _, err := docs.Import(ctx, bytes.NewReader(archive.Bytes()), ""); err != nil {
			return err
		}
	}
	e.r.Logf("%d peers have the document", len(peers))
	return nil
}
