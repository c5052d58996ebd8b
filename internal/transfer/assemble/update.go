package assemble

import (
	"context"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A swarm sends all inner nodes of a DAG to a peer that lacks one. So an update asks for its few new nodes by CID, and
// joins the swarm when it has them all.

const (
	// topsMax bounds the root's entries that the first round of an update looks at.
	topsMax = 4096
	// suggestedSizeMax bounds the suggested nodes in bytes. It is enough for a million files.
	suggestedSizeMax = 64 << 20
	// singlesMax is how many unread entries a round asks for by CID. More are worth the nodes of a swarm.
	singlesMax = 256
	// swarmSizeMin is the size of a change in bytes that is worth a swarm, whose peers look up every leaf of the tree.
	swarmSizeMin = 256 << 10
)

// Options say which entries the client has already, or does not want. The zero value fetches the whole tree. Only
// Update, Sparing, Eager and Sender cross the control socket.
type Options struct {
	// Update: most inner nodes are in the repo, or will be suggested. Without Has, the first round is Shallow.
	Update bool
	// Sparing: the client may do without any file. Peers are asked to describe one, before it is fetched to be read.
	Sparing bool
	// Eager: the client has no leaf and wants all. The first ones follow the inner nodes unrequested, which saves a round
	// trip, but may put them into the repo.
	Eager bool
	// Sender is the peer that has delivered the Known offers. Default: they are public.
	Sender peer.ID
	// Follows, a live ticket or a name, has delivered them instead. Earlier is its version that the client has, if known.
	Follows string
	Earlier cid.Cid
	// Only chooses the entries of the tree. The job does not see the others. It does not go with Eager.
	Only ignore.Selection
	// Has, unless nil, reports whether the client has an entry and all below it. Such an entry is Held. The references
	// into the client's files are saved, since later jobs will not see them.
	Has func(path string, c cid.Cid) bool
	// Omits, unless nil, reports whether the client does without a file. It gets no ID.
	Omits func(path string) bool
	// Withheld: some Held entries were Private, so the node lacks their leaves and must not fetch them.
	Withheld bool
}

func (o Options) has(e *unixfs.Entry) bool {
	return o.Has != nil && e.Path != "" && o.Has(e.Path, e.Cid)
}
func (o Options) omits(path string) bool { return o.Omits != nil && o.Omits(path) }

// glance returns the Shallow round of a folder. For any other root it returns an ordinary round.
func (j *Job) glance(ctx context.Context) (Round, error) {
	if j.src.Described != nil {
		return j.walk(ctx)
	}
	root, err := unixfs.Resolve(ctx, j.src.Session, unixfs.Path{Root: j.root})
	if err != nil || root.Type != unixfs.TypeDir {
		return j.walk(ctx)
	}
	r := Round{Cid: j.root, Root: entryOf(&unixfs.Entry{Link: root}), Size: int64(min(root.Tsize, unixfs.BytesMaxDefault)), Shallow: true}
	for l, err := range unixfs.Names(ctx, j.src.Session, j.root) {
		if err != nil || len(r.Files) == topsMax {
			return r, err
		}
		e := Entry{Path: []byte(l.Name)}
		if l.Cid.Type() == cid.DagProtobuf && !j.has(ctx, l.Cid) {
			e.Size = int64(min(l.Tsize, unixfs.BytesMaxDefault))
		}
		r.Files = append(r.Files, e)
	}
	return r, nil
}

// Suggest takes inner nodes that the client has rebuilt from its older copy. Those that the tree links to are stored
// instead of being fetched. The last call may name their root, if the sender may have all of them. Changed nodes then
// travel as their differences from those.
func (j *Job) Suggest(ctx context.Context, nodes [][]byte, root cid.Cid) error {
	return j.call(ctx, func(context.Context) error {
		blocks, _ := block.NewAll(nodes, prefixOf(j.root)) // a hash that cannot be made matches nothing
		for _, b := range blocks {
			if j.suggestedSize < suggestedSizeMax {
				j.suggested[b.Cid()] = b
				j.suggestedSize += b.Size() + extentSize
			}
		}
		if root.Defined() {
			j.src.Succeed(root, maps.Clone(j.suggested))
		}
		return nil
	})
}

// adopt stores the suggested nodes from c down in one batch. Parents come first, so that their children inherit their
// access labels.
func (j *Job) adopt(ctx context.Context, c cid.Cid) {
	var blocks []block.Block
	for queue := []codec.Link{{Cid: c}}; len(queue) > 0; queue = queue[1:] {
		if b, ok := j.suggested[queue[0].Cid]; ok {
			delete(j.suggested, b.Cid())
			links, _ := codec.Links(b) // the walk reports it
			blocks = append(blocks, b)
			queue = append(queue, links...)
		}
	}
	if len(blocks) > 0 && !j.has(ctx, c) {
		_ = j.src.Store.Put(ctx, blocks...) // else they are fetched
	}
}

// joinSwarm has the missing leaves fetched in the order that suits the swarm, if that is worth it and all are wanted.
func (j *Job) joinSwarm(ctx context.Context) {
	if !j.swarms && slices.ContainsFunc(j.tree, func(f *file) bool { return f.Held }) && !j.lacks(ctx, swarmSizeMin) {
		j.reuseSingly(ctx, j.tree)
		return
	}

	j.reuseTogether(ctx, j.tree)
	if j.src.Update {
		_ = j.src.Flush(ctx) // the swarm looks for the nodes in the store, and else fetches them
	}

	// FetchAll fetches every block that the store lacks. That would include withheld leaves and skipped files.
	withholds := j.src.Withheld || j.withholds.Load()
	skips := j.src.Omits != nil || j.src.Keeps != nil || slices.ContainsFunc(j.tree, func(f *file) bool { return f.stays && !f.same })
	switch {
	case !withholds && !skips:
		j.src.FetchAll()
	case j.src.Update:
		j.src.FetchNodes()
	}
}

// lacks reports whether more than size bytes must be fetched.
func (j *Job) lacks(ctx context.Context, size int64) bool {
	for _, f := range j.tree {
		for _, e := range f.extents {
			if size >= 0 && f.wanted() && !j.has(ctx, e.cid) {
				size -= e.estimate()
			}
		}
	}
	return size < 0
}
