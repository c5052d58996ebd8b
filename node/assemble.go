package node

import (
	"context"
	"os"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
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
	describe := n.describer(s)
	link, described, err := s.resolveJob(ctx, path, o, describe)
	if err != nil {
		return nil, r.abandon(err)
	}

	// The job takes over the download's attempt and the hold on its root, and ends both in End.
	attempt := n.beginDownload(ctx, s, link.Cid, path)
	r.onClose(func() { attempt.End(assemble.Interrupted) }) // before the hold ends
	r.hold(link.Cid)

	return n.assemblies.Open(link.Cid, assemble.Source{
		Options: o, Life: n.life, Files: n.files, Store: n.access.Guard(n.store), Session: s, Flush: s.flush, Transfer: s.Progress,
		Await: s.await, AwaitNodes: s.awaitNodes, Describe: describe, Described: described,
		Clone: func(dst *os.File, offset int64, b block.Block) bool {
			return n.disk != nil && n.disk.Clone(dst, offset, b)
		},
		FetchNodes: func() { s.FetchDAG(link.Cid, exchange.FetchOptions{OnDemand: true}) },
		FetchAll:   func() { s.FetchDAG(link.Cid, exchange.FetchOptions{}) },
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
