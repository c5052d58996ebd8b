package meshsync

import (
	"context"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Report has the versions of documents at a member, at one moment. It lists those whose copy there names this device, be
// they here or not. The zero value lists none.
type Report struct {
	mine, theirs map[uint64]wire.Digest // by the keys of summaries
}

// RequestReport asks a connected member for its versions.
func (m *Mesh) RequestReport(ctx context.Context, member commit.Author) (Report, error) {
	var r Report
	buckets := withTable(m, func(t *mesh.Table) []wire.Digest {
		r.mine = t.Prints(member)
		return t.Digests(member, t.Buckets(member))
	})
	answer, _, err := m.requestComparison(NoDial(ctx), roster.Peer(member), buckets)
	if err != nil {
		return Report{}, err
	}

	// The answer has only the buckets that differ.
	r.theirs = maps.Clone(r.mine)
	maps.DeleteFunc(r.theirs, func(key uint64, _ wire.Digest) bool {
		return slices.Contains(answer.Buckets, int(key%uint64(len(buckets))))
	})
	for _, s := range answer.Summaries {
		r.theirs[s.Key] = s.Print
	}
	return r, nil
}

// Reported returns a document's version in a report, or zero. same means that this device had it then, or has it now.
func (m *Mesh) Reported(r Report, doc commit.ID) (version wire.Digest, same bool) {
	key := mesh.Summarize(doc, nil).Key
	version = r.theirs[key]
	if version == (wire.Digest{}) {
		return version, false
	}
	now := withTable(m, func(t *mesh.Table) wire.Digest { return t.Summary(doc).Print })
	return version, version == r.mine[key] || version == now
}
