package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The index of attachments holds the roots that a document's base and commits list in clear. A root is written no
// later than its commit, and removed only after a cut, so a crash leaves too many roots at worst. Each batch rewrites
// the document's checksum. If that shows a lost key, the roots are read from the log instead.
const (
	attachmentsPrefix = "/crdt/attachments"
	checksumsPrefix   = "/crdt/attachmentsums"

	// rootsPerBatch keeps a batch of roots below batchSizeMax.
	rootsPerBatch = 1024
)

// AttachmentChange describes a write that affects a document's attachments, or the members that may fetch them.
type AttachmentChange struct {
	Doc       commit.ID
	Roots     []cid.Cid
	Replace   bool
	Members   bool
	Forgotten bool
}

// OnAttachments has f called after each such write, by the log's writer.
func (s *Store) OnAttachments(f func(AttachmentChange)) { s.watch.Store(&f) }

func (s *Store) notify(c AttachmentChange) {
	if f := s.watch.Load(); f != nil && (len(c.Roots) > 0 || c.Replace || c.Members) {
		(*f)(c)
	}
}

// changeOf returns the change that adding the commits causes.
func changeOf(doc commit.ID, blocks ...block.Block) AttachmentChange {
	change := AttachmentChange{Doc: doc}
	for _, b := range blocks {
		if !commit.HasEnvelope(b.RawData()) {
			break
		}
		c, _, err := commit.Decode(b)
		if err != nil || len(c.Envelope.Control) == 0 {
			continue
		}
		if control, err := commit.ParseControl(c); err == nil {
			change.Roots = appendRoots(change.Roots, control.Blobs)
			change.Members = change.Members || control.Amendment != nil
		}
	}
	return change
}

// change returns the change that writing the history causes.
func (h History) change(doc commit.ID) AttachmentChange {
	change := changeOf(doc, h.Blocks...)
	if h.Base != nil {
		change.Roots, change.Members = appendRoots(change.Roots, h.Base.Blobs()), true
	}
	return change
}

// appendRoots skips entries that no Blob can have.
func appendRoots(roots []cid.Cid, listed [][]byte) []cid.Cid {
	for _, data := range listed {
		if root, ok := commit.BlobRoot(data); ok {
			roots = append(roots, root)
		}
	}
	return roots
}

// rootSum is a checksum: the XOR of a document's roots, and their number (8 bytes, big-endian).
type rootSum [commit.BlobRootSize + 8]byte

// fold adds a root with a count of 1, or removes it with -1.
func (c *rootSum) fold(root cid.Cid, count int64) {
	for i, b := range root.Bytes() {
		c[i] ^= b
	}
	n := c[commit.BlobRootSize:]
	binary.BigEndian.PutUint64(n, binary.BigEndian.Uint64(n)+uint64(count))
}

func sumOf(roots []cid.Cid) (c rootSum) {
	for _, root := range roots {
		c.fold(root, 1)
	}
	return c
}

func rootKey(doc commit.ID, root cid.Cid) ds.Key {
	return key(attachmentsPrefix, doc.String(), root.String())
}

func (s *Store) storedSum(ctx context.Context, doc commit.ID) (c rootSum, err error) {
	data, err := s.ds.Get(ctx, key(checksumsPrefix, doc.String()))
	if errors.Is(err, ds.ErrNotFound) {
		return c, nil
	}
	copy(c[:], data)
	return c, err
}

// putRoots adds roots to the index. It commits batches as they fill, and returns the last one still open.
func (s *Store) putRoots(ctx context.Context, b ds.Batch, doc commit.ID, roots []cid.Cid) (ds.Batch, error) {
	if len(roots) == 0 {
		return b, nil
	}
	sum, err := s.storedSum(ctx, doc)
	if err != nil {
		return b, err
	}
	var fresh []cid.Cid
	for _, root := range sortRoots(slices.Clone(roots)) {
		if _, err := s.ds.Get(ctx, rootKey(doc, root)); errors.Is(err, ds.ErrNotFound) {
			fresh = append(fresh, root)
		} else if err != nil {
			return b, err
		}
	}
	return s.writeRoots(ctx, b, doc, &sum, fresh, 1)
}

// writeRoots adds roots with a count of 1, or removes them with -1. It returns the last batch still open.
func (s *Store) writeRoots(ctx context.Context, b ds.Batch, doc commit.ID, sum *rootSum, roots []cid.Cid, count int64) (_ ds.Batch, err error) {
	for i, root := range roots {
		sum.fold(root, count)
		if count > 0 {
			err = b.Put(ctx, rootKey(doc, root), nil)
		} else {
			err = b.Delete(ctx, rootKey(doc, root))
		}
		if err == nil && (i+1)%rootsPerBatch == 0 {
			if err = errors.Join(putSum(ctx, b, doc, *sum), b.Commit(ctx)); err == nil {
				b, err = s.ds.Batch(ctx)
			}
		}
		if err != nil {
			return b, err
		}
	}
	return b, putSum(ctx, b, doc, *sum)
}

func putSum(ctx context.Context, b ds.Batch, doc commit.ID, sum rootSum) error {
	return b.Put(ctx, key(checksumsPrefix, doc.String()), sum[:])
}

func sortRoots(roots []cid.Cid) []cid.Cid {
	slices.SortFunc(roots, func(a, b cid.Cid) int { return bytes.Compare(a.Bytes(), b.Bytes()) })
	return slices.Compact(roots)
}

// indexed returns the roots in the keys below a prefix. It skips keys that it cannot read, as the checksum shows them.
func (s *Store) indexed(ctx context.Context, prefix string) (map[commit.ID][]cid.Cid, error) {
	found := make(map[commit.ID][]cid.Cid)
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: prefix, KeysOnly: true}) {
		if err != nil {
			return nil, err
		}
		k := ds.RawKey(e.Key)
		id, _ := cid.Decode(k.Parent().BaseNamespace())
		named, _ := cid.Decode(k.BaseNamespace())
		doc, isDoc := commit.IDOf(id)
		if root, isRoot := commit.BlobRoot(named.Bytes()); isDoc && isRoot {
			found[doc] = append(found[doc], root)
		}
	}
	return found, ctx.Err() // a cancelled query may just end
}

// Attachments returns the sorted roots that a document lists.
func (s *Store) Attachments(ctx context.Context, doc commit.ID) ([]cid.Cid, error) {
	sum, err := s.storedSum(ctx, doc)
	if err != nil {
		return nil, err
	}
	found, err := s.indexed(ctx, key(attachmentsPrefix, doc.String()).String())
	if err != nil {
		return nil, err
	}
	return s.proven(ctx, doc, found[doc], sum)
}

// proven returns the indexed roots if they match the checksum, and otherwise those in the log.
func (s *Store) proven(ctx context.Context, doc commit.ID, indexed []cid.Cid, sum rootSum) ([]cid.Cid, error) {
	if sumOf(indexed) == sum {
		return sortRoots(indexed), nil
	}
	t, err := s.Tip(ctx, doc)
	if err != nil {
		return indexed, err
	}
	roots, err := s.listed(ctx, doc, t)
	if err != nil {
		return indexed, err
	}
	return roots, nil
}

// listed returns the sorted roots in the base and the commits of a log.
func (s *Store) listed(ctx context.Context, doc commit.ID, t Tip) (roots []cid.Cid, _ error) {
	if t.BaseParts > 0 {
		base, err := s.Base(ctx, doc, t)
		if err != nil {
			return nil, err
		}
		roots = appendRoots(nil, base.Blobs())
	}
	err := s.Read(ctx, doc, t.First, t.End, func(b block.Block) error {
		roots = append(roots, changeOf(doc, b).Roots...)
		return nil
	})
	return sortRoots(roots), err
}

// AllAttachments returns the roots of each document that has any. After an error some may be missing.
func (s *Store) AllAttachments(ctx context.Context) (map[commit.ID][]cid.Cid, error) {
	found, err := s.indexed(ctx, attachmentsPrefix)
	if err != nil {
		return nil, fmt.Errorf("list attachments: %w", err)
	}
	sums := make(map[commit.ID]rootSum)
	err = s.list(ctx, query.Query{Prefix: checksumsPrefix}, func(doc commit.ID, data []byte) {
		var sum rootSum
		copy(sum[:], data)
		sums[doc], found[doc] = sum, slices.Clip(found[doc]) // all its roots may be lost
	})
	forgotten, listErr := s.Forgotten(ctx)
	if err := errors.Join(err, listErr); err != nil {
		return found, fmt.Errorf("list attachments: %w", err)
	}
	for _, doc := range forgotten {
		delete(found, doc)
	}
	for doc, indexed := range found {
		var damage error
		found[doc], damage = s.proven(ctx, doc, indexed, sums[doc])
		if damage != nil {
			err = errors.Join(err, fmt.Errorf("list attachments of %s: %w", doc, damage))
		}
	}
	maps.DeleteFunc(found, func(_ commit.ID, roots []cid.Cid) bool { return len(roots) == 0 })
	return found, err
}

// releaseRoots makes the index match a log that was cut. The caller must be the log's writer.
func (s *Store) releaseRoots(ctx context.Context, doc commit.ID, t Tip) error {
	found, err := s.indexed(ctx, key(attachmentsPrefix, doc.String()).String())
	if err != nil || len(found[doc]) == 0 {
		return err
	}
	keep, err := s.listed(ctx, doc, t)
	if err != nil {
		return err
	}
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	// The additions come first, and only repair an index that has lost keys.
	sum := sumOf(found[doc])
	if b, err = s.writeRoots(ctx, b, doc, &sum, without(keep, found[doc]), 1); err != nil {
		return err
	}
	if b, err = s.writeRoots(ctx, b, doc, &sum, without(found[doc], keep), -1); err != nil {
		return err
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}
	s.notify(AttachmentChange{Doc: doc, Roots: keep, Replace: true})
	return nil
}

func without(roots, others []cid.Cid) []cid.Cid {
	skip := make(map[cid.Cid]bool, len(others))
	for _, root := range others {
		skip[root] = true
	}
	return slices.DeleteFunc(slices.Clone(roots), func(root cid.Cid) bool { return skip[root] })
}
