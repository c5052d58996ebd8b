package node

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access/once"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// A pin makes all its blocks public, and a stranger may have chosen their links. So a pin takes a private block only
// if the owner has named a root of the same origin, or if the same bytes arrive from a public source.

// linkChecksMax is how many private blocks are checked at a time. A check may take a round trip.
const linkChecksMax = 16

// Pinning returns a view of the node whose Pin and UpdatePin know who has chosen their path.
func (n adapterAPI) Pinning(choice adapter.PinChoice) *Node {
	view := n.newView()
	view.pinChoice = choice
	return view
}

// pinsInPublic reports whether the pin of a path that begins at start must read as a stranger would.
func (n *Node) pinsInPublic(ctx context.Context, start cid.Cid) bool {
	if n.isPublic(ctx) || n.pinChoice == adapter.ChosenByStranger {
		return true
	}
	return n.pinChoice == adapter.ChosenByOwner && !n.holders.HasPrivateSource(start)
}

// explainHidden tells the owner why a pin that reads in public has missed a block that is here.
func (n *Node) explainHidden(ctx context.Context, err error) error {
	var missing cid.Cid
	if e, ok := errors.AsType[*exchange.NotFoundError](err); ok {
		missing = e.Cid
	} else if e, ok := errors.AsType[*exchange.TimeoutError](err); ok {
		missing = e.Cid
	} else if e, ok := errors.AsType[*block.NotFoundError](err); ok {
		missing = e.Cid
	}

	ctx = context.WithoutCancel(ctx) // the search may have used up its time
	if n.isPublic(ctx) || !missing.Defined() || !n.holders.Hides(ctx, missing) {
		return err
	}
	return n.holders.RefuseLink(ctx, missing)
}

// checkSource checks the stored DAG below root, to which the owner has named a path from the private block start.
func (n *Node) checkSource(ctx context.Context, start, root cid.Cid) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	public := n.newSession(ctx, true)
	hasPublicSource := func(c cid.Cid) bool {
		_, err := public.Get(ctx, c)
		return err == nil
	}

	source := n.holders.SourceOf(ctx, start)
	isForeign := once.Value(func() bool { return source.Unknown && hasPublicSource(start) })
	return n.checkLinks(ctx, root, func(c cid.Cid) bool {
		if c == start {
			return true
		}
		sameOrigin := source.Includes(c) && !isForeign()
		return sameOrigin || hasPublicSource(c)
	})
}

// checkImported checks a stored DAG whose only public source are the blocks that were written under a lease. Its root
// gets no exception, since an archive's author has named it.
func (n *Node) checkImported(ctx context.Context, root cid.Cid, written *retain.Lease) error {
	if n.isPublic(ctx) {
		return nil // this view reads no hidden block
	}
	return n.checkLinks(ctx, root, func(c cid.Cid) bool { return n.store.Leased(written, c) })
}

// checkLinks fails with ErrPrivate unless mayPublish accepts each hidden block below root.
//
// It goes level by level, because mayPublish may name a block to peers, who must not learn the links of a refused node.
// It compares whole CIDs, because a forged link can hide a real one from a dag.Set.
func (n *Node) checkLinks(ctx context.Context, root cid.Cid, mayPublish func(cid.Cid) bool) error {
	if n.access.Empty() {
		return nil
	}
	walker := dag.Walker{Blocks: n.store, IsLeaf: n.files.IsLeaf}
	seen := cid.NewSet()
	for level := []cid.Cid{root}; len(level) > 0; {
		if err := n.checkLevel(ctx, level, mayPublish); err != nil {
			return err
		}

		var next []cid.Cid
		for _, c := range level {
			node, err := walker.Load(ctx, c)
			if err != nil {
				return err
			}
			for _, link := range node.Links {
				publicLeaf := link.Cid.Type() == cid.Raw && !n.access.Hidden(ctx, link.Cid)
				if !publicLeaf && seen.Visit(link.Cid) {
					next = append(next, link.Cid)
				}
			}
		}
		level = next
	}
	return nil
}

func (n *Node) checkLevel(ctx context.Context, level []cid.Cid, mayPublish func(cid.Cid) bool) error {
	hidden := slices.DeleteFunc(slices.Clone(level), func(c cid.Cid) bool {
		_, inline := block.Inline(c)
		return inline || !n.access.Hidden(ctx, c)
	})
	for batch := range slices.Chunk(hidden, linkChecksMax) {
		accepted := make([]bool, len(batch))
		var checks sync.WaitGroup
		for i, c := range batch {
			checks.Go(func() { accepted[i] = mayPublish(c) })
		}
		checks.Wait()
		if i := slices.Index(accepted, false); i >= 0 {
			return n.holders.RefuseLink(context.WithoutCancel(ctx), batch[i])
		}
	}
	return nil
}
