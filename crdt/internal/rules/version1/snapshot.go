package version1

import (
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Magic begins a snapshot of version 1. Its sections between the embedded base and the root are these:
//
//	genesis   length, the first commit, of a base; or 0. Then the horizon's outset
//	commits   see history.Writer
//	grants    how many; of each: commits since the grant before it, index, role, 32 bytes
//	horizon   0, or 1 more than the commit
//	proposed  how many horizons, that in effect included; of each: commit that names it, commit, 32 bytes, 64 bytes
//	undos     see history.Writer
const Magic = "crdt\x02"

// MagicWithRepeats takes its place if the history has a repeat or a cut, which a base never has. One more section then
// follows the grants:
//
//	verdicts  how many; of each: commits since the one before it, code, generation, 32 bytes
const MagicWithRepeats = "crdt\x05"

func (r *Rules) Write(w *history.Writer) {
	if len(r.verdicts) == 0 {
		w.Begin(Magic)
	} else {
		w.Begin(MagicWithRepeats)
	}
	switch b := r.base; {
	case b == nil:
		w.Data = append(w.Data, 0, 0)
	case b.bytes != nil:
		w.Data = append(pack.AppendSized(w.Data, b.bytes), 0)
	default: // the snapshot is the base itself
		w.Data = pack.AppendSized(append(w.Data, 0), b.genesis.RawData())
		w.Data = b.outset.Append(w.Data)
	}
	w.Commits()
	r.writeGrants(w)
	r.writeVerdicts(w)
	r.writeHorizons(w)
	w.Undos()
}

func (r *Rules) writeGrants(w *history.Writer) {
	var list []grant
	for _, grants := range r.grants {
		for _, g := range grants {
			g.commit = int(w.Number[g.commit])
			list = append(list, g)
		}
	}
	slices.SortFunc(list, grant.compare)
	w.Uint(len(list))
	last := 0
	for _, g := range list {
		w.Uint(g.commit - last)
		w.Uint(g.index + 1)
		w.Data = append(append(w.Data, byte(g.role)), g.author[:]...)
		last = g.commit
	}
}

func (r *Rules) writeVerdicts(w *history.Writer) {
	if len(r.verdicts) == 0 {
		return
	}
	list := slices.SortedFunc(slices.Values(r.verdicts), func(a, b verdict) int { return int(w.Number[a.commit] - w.Number[b.commit]) })
	w.Uint(len(list))
	last := 0
	for _, v := range list {
		at := int(w.Number[v.commit])
		w.Uint(at - last)
		w.Uint(int(v.code))
		w.Uint(int(v.from))
		w.Data = append(w.Data, v.subject[:]...)
		last = at

		// The writer's graph must have the same critical commits as the document's, under its own numbers.
		if first := int(w.Number[r.reachOf(v).First]); first < at {
			w.Graph.Unsettle(causal.Span{First: first, End: at})
		}
	}
}

func (r *Rules) writeHorizons(w *history.Writer) {
	if r.horizons.Current() < 0 {
		w.Uint(0)
	} else {
		w.Uint(int(w.Number[r.horizons.Current()]) + 1)
	}
	list := r.horizons.Save()
	slices.SortStableFunc(list, func(a, b horizon.Proposal) int { return int(w.Number[a.By] - w.Number[b.By]) })
	w.Uint(len(list))
	for _, z := range list {
		w.Uint(int(w.Number[z.By]))
		w.Uint(int(w.Number[z.At]))
		w.Data = append(append(w.Data, z.Digest[:]...), z.Signature[:]...)
	}
}

// Read reads a snapshot from after its embedded base, which may be nil, up to its root. The caller checks the Reader's
// error.
func Read(in *history.Reader, replica *rules.Replica, embedded rules.Base, snapshot []byte) *Rules {
	r := New(in.History, replica)
	r.base = readBase(in, embedded, snapshot)
	if r.base == nil {
		in.Commits(nil)
	} else {
		in.Commits(r.base.outset)
	}
	r.readGrants(in)
	if history.MagicOf(snapshot) == MagicWithRepeats {
		r.readVerdicts(in)
	}
	r.readHorizons(in)
	in.Undos()
	return r
}

// readBase returns the embedded base, or the snapshot if it is a base itself, or nil if the history is complete.
func readBase(in *history.Reader, embedded rules.Base, snapshot []byte) *Base {
	genesis := in.Sized()
	if embedded != nil {
		b, ok := embedded.(*Base)
		if !ok {
			in.Fail("base of another version")
		}
		return b
	}
	if len(genesis) == 0 {
		return nil
	}

	b, err := newBase(in.History.Doc, genesis)
	if err != nil {
		in.Fail("first commit: %v", err)
		return nil
	}
	b.bytes = snapshot
	b.outset = history.ReadOutset(in.Reader)
	return b
}

func (r *Rules) readGrants(in *history.Reader) {
	at := 0
	for range in.Count(3 + len(commit.Author{})) {
		at = in.After(at)
		g := grant{commit: at, index: in.UpTo(commit.SizeMax) - 1}
		role := in.UpTo(int(commit.Manage))
		author := in.Bytes(len(g.author))
		if in.Err() != nil {
			return
		}
		g.role, g.author = commit.Role(role), commit.Author(author)
		r.grant(g)
	}
}

func (r *Rules) readVerdicts(in *history.Reader) {
	at := 0
	for range in.Count(3 + len(commit.ID{})) {
		before := at
		at = in.After(at)
		v := verdict{commit: at, code: commit.Code(in.UpTo(int(commit.OpCut))), from: uint32(in.UpTo(math.MaxInt32))}
		copy(v.subject[:], in.Bytes(len(v.subject)))
		if at == before || v.code < commit.OpRepeat {
			in.Fail("repeat or cut in commit %d", at)
		}
		if in.Err() != nil {
			return
		}
		r.addVerdict(v)
	}
}

func (r *Rules) readHorizons(in *history.Reader) {
	r.horizons = horizon.NewTracker(r, in.UpTo(r.history.Graph.Len())-1)
	for range in.Count(2 + len(commit.Digest{}) + len(commit.Signature{})) {
		z := horizon.Proposal{By: in.Commit(), At: in.Commit()}
		copy(z.Digest[:], in.Bytes(len(z.Digest)))
		copy(z.Signature[:], in.Bytes(len(z.Signature)))
		if in.Err() != nil {
			return
		}
		if !r.history.Graph.Contains([]int{z.By}, z.At) {
			in.Fail("horizon %d named by %d", z.At, z.By)
			return
		}
		r.horizons.Restore(z)
	}
	if r.base != nil && r.horizons.Current() < 0 {
		in.Fail("base without a horizon")
	}
}
