package backup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// openDocs opens the documents of a state that no node runs on. Nothing is signed, so any key will do.
func openDocs(ctx context.Context, state ds.Batching) (*replica.Replica, error) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	return replica.Open(ctx, replica.Options{Store: state, Key: key, MemorySizeMax: 1})
}

// damagedDocs returns the IDs of the documents whose history cannot be read to its end.
func damagedDocs(ctx context.Context, state ds.Batching) (ids []string, err error) {
	docs, err := openDocs(ctx, state)
	if err != nil {
		return nil, err
	}
	for _, d := range append(docs.Docs(), docs.Indexes()...) {
		if err := d.Export(ctx, io.Discard); err != nil && !errors.Is(err, replica.ErrEmpty) {
			ids = append(ids, d.ID().String())
		}
	}
	return ids, docs.Close()
}

// keepDocs replaces the damaged documents of a new state by the readable copies in an old one.
func keepDocs(ctx context.Context, fresh, old ds.Batching, ids []string) (err error) {
	from, err := openDocs(ctx, old)
	if err != nil {
		return nil // it has no good copies
	}
	defer from.Close()
	to, err := openDocs(ctx, fresh)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	for _, d := range append(from.Docs(), from.Indexes()...) {
		if !slices.Contains(ids, d.ID().String()) || d.Export(ctx, io.Discard) != nil {
			continue
		}
		if err := to.Forget(ctx, d.ID().String()); err != nil {
			return err
		}
		// Without tickets: one may have been redeemed since the old copy.
		if _, err := to.Restore(ctx, d, replica.RestoreOptions{Name: freeName(to, d)}); err != nil {
			return err
		}
	}
	return nil
}

// restoreLinks restores the device's person and linked devices. A fault is reported, and does not stop the restore.
func (r *restore) restoreLinks(ctx context.Context, from *replica.Replica) error {
	if r.Docs == nil {
		return nil
	}
	if err := r.Docs.RestoreLinks(ctx, from); err != nil && ctx.Err() == nil {
		r.skip("%v; link this device again", err)
	}
	return ctx.Err()
}

// restoreSyncRecords copies the records by which documents sync. They apply from the next start, as a restored key does.
func (r *restore) restoreSyncRecords(ctx context.Context, old *oldRepo) error {
	// The peers of topics, and the documents that meet through the internet.
	prefixes := []string{"/gossip/members", "/internet/gossip/members", "/internet/documents"}
	if !old.doubtful && r.res.Skipped == 0 && (r.o.Key || old.sameKey) {
		// The documents that this device has dropped or forgotten, and the removals that keepers have yet to hear of.
		prefixes = append(prefixes, "/crdt/keeper/accounts", "/crdt/followed", "/crdt/keeper/notices")
	}
	for _, prefix := range prefixes {
		if err := addMissing(ctx, r.State, old.state, prefix); err != nil {
			return err
		}
	}
	return nil
}

// freeName returns the name of d for a replica. If another document has it there, a part of the ID is appended.
func freeName(to *replica.Replica, d *replica.Doc) string {
	const idSize = 8 // characters
	id, name := d.ID().String(), d.Name()
	if name == "" || !slices.ContainsFunc(to.Docs(), func(here *replica.Doc) bool { return here.Name() == name }) {
		return name
	}
	stem := strings.ToValidUTF8(name[:min(len(name), replica.NameSizeMax-idSize-1)], "")
	return fmt.Sprintf("%s-%s", stem, id[len(id)-idSize:])
}
