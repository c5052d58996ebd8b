package scenario

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// begin has the first peer create a document in which all may write, and the others open it.
func (e *editing) begin(ctx context.Context, peers []*sim.Peer) error {
	var all []*replica.Replica
	var members []replica.Member
	for _, p := range peers {
		docs, err := p.Node().Docs()
		if err != nil {
			return err
		}
		all = append(all, docs)
		members = append(members, replica.Member{Author: docs.Author(), Role: commit.Write})
	}
	if e.private {
		return e.beginPrivate(ctx, all)
	}
	d, err := all[0].CreatePublic(ctx, "", members[1:]...)
	if err != nil {
		return err
	}
	e.id = d.ID()
	began := time.Now()
	err = sim.Each(ctx, peers[1:], func(ctx context.Context, p *sim.Peer) error {
		_, err := e.doc(ctx, p)
		e.r.Measure.Add("open_time_s", e.r.Net.Age(), p.Number(), time.Since(began).Seconds())
		return err
	})
	e.r.Logf("%d peers have the document", len(peers))
	return err
}

// beginPrivate has one peer make a private document in which all may write. The others import it, so they begin without
// any member's address.
func (e *editing) beginPrivate(ctx context.Context, all []*replica.Replica) error {
	o := replica.PrivateOptions{Recovery: commit.NewCard(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), commit.Person{})}
	for _, docs := range all[1:] {
		o.Members = append(o.Members, commit.Grant{Card: docs.Card(), Role: commit.Write})
	}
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
	e.r.Logf("%d peers have the document", len(all))
	return nil
}
