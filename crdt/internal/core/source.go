package core

import (
	"cmp"
	"iter"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Source finds the applied commits, also those that the caller has not stored yet. It implements [rules.Past].
type Source struct {
	doc      *Doc
	fresh    map[commit.ID]block.Block
	admitted []*history.Waiter // they enter fresh when a block is first needed, which is rare
}

// Source returns a Source for the stored commits, and some fresh ones.
func (d *Doc) Source(fresh ...block.Block) *Source {
	if len(fresh) == 0 {
		return &d.stored
	}
	s := &Source{doc: d, fresh: make(map[commit.ID]block.Block)}
	for _, b := range fresh {
		id, _ := commit.IDOf(b.Cid())
		s.fresh[id] = b
	}
	return s
}

// Block returns an applied commit.
func (s *Source) Block(id commit.ID) (block.Block, error) {
	if len(s.admitted) > 0 {
		s.fresh = make(map[commit.ID]block.Block, len(s.admitted))
		for _, w := range s.admitted {
			s.fresh[w.ID] = w.Block
		}
		s.admitted = nil
	}
	if b, ok := s.fresh[id]; ok {
		return b, nil
	}
	if b, ok := s.doc.unopened.blocks[id]; ok {
		return b, nil
	}
	return s.doc.blocks.Block(id)
}

func (s *Source) decode(id commit.ID) (history.Received, error) {
	b, err := s.Block(id)
	if err != nil {
		return history.Received{}, err
	}
	c, _, err := commit.Decode(b)
	return history.Received{ID: id, Block: b, Commit: c}, err
}

// ops returns the operations of a commit. A locked commit has none.
func (s *Source) ops(id commit.ID) (*commit.Ops, error) {
	c, err := s.decode(id)
	if err != nil {
		return nil, err
	}
	d := s.doc
	if d.Rules.Locked() > 0 {
		if n, ok := d.History.Number(id); ok && d.Rules.IsLocked(n) {
			return new(commit.Ops), nil
		}
	}
	return d.OpsOf(c.Commit)
}

// At replays the commits up to n.
func (s *Source) At(n int) (rules.Rules, rules.Content, error) {
	past, err := s.doc.at([]int{n}, s)
	if err != nil {
		return nil, nil, err
	}
	return past.Rules, past.State.Fold(), nil
}

// sourced is a document whose commits come from a Source, which may be that of a later version.
type sourced struct {
	*Doc
	from *Source
}

func (s sourced) Ops(n int) (*commit.Ops, error) { return s.from.ops(s.History.IDs[n]) }

// merge brings the texts and lists up to date. An error must break the document.
func (d *Doc) merge(from *Source) error {
	if from == &d.stored {
		return d.State.Merge(d)
	}
	return d.State.Merge(sourced{d, from})
}

// Ops returns the operations of commit n. A locked commit has none.
func (d *Doc) Ops(n int) (*commit.Ops, error) { return d.Source().ops(d.History.IDs[n]) }

// Edited reports whether commit n has any edits.
func (d *Doc) Edited(n int) (bool, error) {
	ops, err := d.Ops(n)
	return err == nil && ops.Edits(), err
}

// Marker returns the marker of commit n, or "" if it has none. It reads a commit at most once.
func (d *Doc) Marker(n int) (string, error) {
	if !d.markers.Knows(n) && n > 0 && !d.Rules.IsLocked(n) {
		ops, err := d.Ops(n)
		if err != nil {
			return "", err
		}
		d.markers.Note(n, ops)
	}
	return d.markers.Of(n), nil
}

// Markers returns the markers of the commits that were applied or read so far. The caller must not change them.
func (d *Doc) Markers() *marker.Index { return &d.markers }

// Reader reads many commits for a caller that checks for an error at its end. A commit that cannot be read appears
// empty.
type Reader struct {
	Err error // the first
	doc *Doc
}

// Reader returns a Reader of the stored commits.
func (d *Doc) Reader() *Reader { return &Reader{doc: d} }

// Fail keeps the first error. err may be nil.
func (r *Reader) Fail(err error) { r.Err = cmp.Or(r.Err, err) }

// Ops is [Doc.Ops].
func (r *Reader) Ops(n int) *commit.Ops {
	ops, err := r.doc.Ops(n)
	if err != nil {
		r.Fail(err)
		return new(commit.Ops)
	}
	return ops
}

// Edits yields the operations of commit n on objects, with their paths.
func (r *Reader) Edits(n int) iter.Seq2[[]state.Name, commit.Op] { return state.Edits(r.Ops(n)) }

// Marker is [Doc.Marker].
func (r *Reader) Marker(n int) string {
	found, err := r.doc.Marker(n)
	r.Fail(err)
	return found
}
