package node

import (
	"context"
	"os"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Assemble starts a download whose leaves go to the caller's files instead of the repo. The job lives until ctx ends,
// and must be closed.
func (n adapterAPI) Assemble(ctx context.Context, path unixfs.Path) (*assemble.Job, error) {
	return n.AssembleOnto(ctx, path, assemble.Options{})
}

// AssembleOnto is Assemble for a caller with an older copy.
func (n adapterAPI) AssembleOnto(ctx context.Context, path unixfs.Path, o assemble.Options) (*assemble.Job, error) {
	ctx, r := n.read(ctx)
	s := r.session
	audience := n.holders.SentBy(o.Sender)
	if ref, err := parseLive(o.Follows); err == nil && ref.ticket.Live {
		audience = n.holders.SentUnder(ref.ticket)
	}
	predecessors := s.expectUpdate(audience)
	if o.Earlier.Defined() {
		predecessors.setRoots(o.Earlier, path.Root, nil)
	}

	describe := n.describer(s)
	link, described, err := s.resolveJob(ctx, path, o, describe)
	if err != nil {
		return nil, r.abandon(err)
	}
	keeps, err := n.selected(ctx, s, link.Cid, o.Only)
	if err != nil {
		return nil, r.abandon(err)
	}

	if o.Earlier.Defined() && keeps == nil && o.Omits == nil && described == nil {
		predecessors.fetchFolders(ctx, link.Cid)
	}

	// The job takes over the download's attempt and the hold on its root, and ends both in End.
	attempt := n.beginDownload(ctx, s, link.Cid, path)
	r.onClose(func() { attempt.End(assemble.Interrupted) }) // before the hold ends
	r.hold(link.Cid)

	return n.assemblies.Open(link.Cid, assemble.Source{
		Options: o, Life: n.life, Files: n.files, Store: n.access.Guard(n.store), Session: s, Flush: s.flush, Transfer: s.Progress,
		Await: s.await, AwaitNodes: s.awaitNodes, Describe: describe, Described: described, Keeps: keeps,
		Clone: func(dst *os.File, offset int64, b block.Block) bool {
			return n.disk != nil && n.disk.Clone(dst, offset, b)
		},
		FetchNodes: func() { s.FetchDAG(link.Cid, exchange.FetchOptions{OnDemand: true}) },
		FetchAll:   func() { s.FetchDAG(link.Cid, exchange.FetchOptions{}) },
		Reuse: func(older exchange.Older) {
			if s.network != nil {
				s.network.Reuse(ctx, link.Cid, older)
			}
		},
		ReuseFor: predecessors.setFiles, Trusts: audience.Includes, Unsent: audience.Lacks,
		Succeed: func(earlier cid.Cid, rebuilt map[cid.Cid]block.Block) {
			predecessors.setRoots(earlier, link.Cid, rebuilt)
			if keeps == nil {
				predecessors.fetchFolders(ctx, link.Cid)
			}
		},
		Announce: func(ctx context.Context, cids ...cid.Cid) {
			if n.exchange != nil {
				n.exchange.AnnounceNow(ctx, cids...)
			}
		},
		End: func(how assemble.Outcome) {
			attempt.End(how)
			r.close()
		},
	}), nil
}

// unsentNodesMax bounds the inner nodes that Unsent reads of one file.
const unsentNodesMax = 4096

// Unsent reports whether a file of a tree may have private blocks that have not come from a sender, or without one any
// private blocks. It reads no leaf, and so suspects every small dag-pb block of linking to one.
func (n adapterAPI) Unsent(ctx context.Context, t *Tree, sender peer.ID, file cid.Cid) bool {
	if n.access.Empty() {
		return false
	}
	audience := n.holders.SentBy(sender)
	if file.Type() == cid.Raw {
		return audience.Lacks(ctx, file)
	}

	for nodes, read := []cid.Cid{file}, 0; read < len(nodes); read++ {
		b, err := t.r.session.Get(ctx, nodes[read])
		if err != nil || audience.Lacks(ctx, nodes[read]) {
			return true
		}
		links, _ := codec.Links(b) // the walk reports it
		for _, l := range links {
			switch isLeaf := l.Cid.Type() == cid.Raw; {
			case isLeaf && !audience.Lacks(ctx, l.Cid):
			case isLeaf || l.Tsize <= block.SizeMax || len(nodes) > unsentNodesMax:
				return true
			default:
				nodes = append(nodes, l.Cid)
			}
		}
	}
	return false
}

// resolveJob finds the root of a job. described has that root if it is a file whose only block was not fetched.
func (s *Session) resolveJob(ctx context.Context, path unixfs.Path, o assemble.Options, describe unixfs.Describer) (root unixfs.Link, described *unixfs.Link, err error) {
	if err := checkPath(s.denied, path); err != nil {
		return unixfs.Link{}, nil, err
	}
	if o.Sparing {
		c, err := unixfs.Follow(ctx, s, path)
		if err != nil {
			return unixfs.Link{}, nil, err
		}
		if file, ok := describe(ctx, []unixfs.Link{{Cid: c}})[c]; ok {
			return file, &file, nil
		}
	}

	// An update has most inner nodes already, so its job decides what to fetch. Otherwise the fetch of the DAG is
	// announced here.
	if o.Update {
		root, err = unixfs.Resolve(ctx, s, path)
	} else {
		root, err = s.resolve(ctx, path, exchange.FetchOptions{OnDemand: true, Eager: o.Eager})
	}
	return root, nil, err
}
