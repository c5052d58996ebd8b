package attach

import (
	"context"
	"math/rand/v2"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// copyProtocolID asks whether a member has all of an attachment.
//
//	request: root (36 bytes)
//	answer:  1 if so, and if the asker is a member too; otherwise 0
const copyProtocolID = "/p2pnode/attachment-copy/1"

// Confirm asks a document's connected members about the complete attachments that are not Copied yet.
func (s *Set) Confirm(ctx context.Context, d *replica.Doc) error {
	if s.host == nil || s.paused() {
		return nil
	}
	_, roots := s.Pending(ctx, d.ID())
	rand.Shuffle(len(roots), func(i, j int) { roots[i], roots[j] = roots[j], roots[i] }) // ctx may end before the last
	var questions errgroup.Group
	questions.SetLimit(greetingsMax)
	for p := range s.members(ctx, d) {
		questions.Go(func() error {
			for _, root := range roots {
				answer, err := s.requests.Ask(ctx, s.host, p, copyProtocolID, root.Bytes())
				if err != nil {
					return nil // it is away
				}
				if _, err := s.update(ctx, root, func(r *record) { r.Copied = r.Copied || answer[0] == 1 }); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return questions.Wait()
}

func (s *Set) hasCopyFor(ctx context.Context, p peer.ID, root cid.Cid) bool {
	_, member := s.members(ctx, s.docsOf(root)...)[p]
	return member && !s.paused() && s.Status(ctx, root).Complete
}
