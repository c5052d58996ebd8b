package holders

import (
	"context"
	"errors"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multihash"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/node/internal/access"
)

// vouchProtocolID asks a peer which of some blocks it would serve to a stranger.
//
//	request: 32 CIDs, each padded with zeros (72)
//	answer:  for each CID, 1 if the block is stored and public, else 0 (1)
const vouchProtocolID = "/p2pnode/vouch/1"

const (
	// vouchBatch is the number of CIDs in a request, about one window of read-ahead.
	vouchBatch = 32
	// vouchesMax limits this node's running requests to one peer.
	vouchesMax = 32
)

// respondVouch tells no more than a stranger could learn by asking for the blocks.
func (h *Holders) respondVouch(ctx context.Context, s network.Stream, request []byte) []byte {
	answer := make([]byte, vouchBatch)
	p := s.Conn().RemotePeer()
	for i := range answer {
		_, c, err := cid.CidFromBytes(request[i*paddedCIDSize:][:paddedCIDSize])
		if err != nil {
			continue
		}
		if c == probeCID() || h.servesInPublic(ctx, p, c) {
			answer[i] = 1
		}
	}
	return answer
}

func (h *Holders) servesInPublic(ctx context.Context, p peer.ID, c cid.Cid) bool {
	if h.isOutsider(p) || h.o.Denies(c) {
		return false
	}
	_, err := h.o.Blocks.For(access.Peer).Size(ctx, c)
	return err == nil
}

// vouchedBy returns those of up to vouchBatch blocks that are public at a peer.
func (h *Holders) vouchedBy(ctx context.Context, p peer.ID, cids []cid.Cid) (public []cid.Cid, _ error) {
	request := make([]byte, vouchBatch*paddedCIDSize)
	for i, c := range cids {
		copy(request[i*paddedCIDSize:][:paddedCIDSize], c.Bytes())
	}
	answer, err := h.vouches.Ask(ctx, h.net.Host, p, vouchProtocolID, request)
	if err != nil {
		return nil, err
	}
	for i, c := range cids {
		if answer[i] == 1 {
			public = append(public, c)
		}
	}
	return public, nil
}

// sentInPublic reports whether the peer that has just sent a hidden block would have sent it to a stranger. Only the
// peer knows: a proof lasts while it sees a connection, which may be one from before this node's restart.
func (h *Holders) sentInPublic(ctx context.Context, sender peer.ID, c cid.Cid) bool {
	if sender == "" { // an HTTP provider
		return true
	}
	unproven := h.isUnproven(sender, c)

	public, err := h.vouchedBy(ctx, sender, []cid.Cid{probeCID(), c})
	if slices.Contains(public, probeCID()) {
		return slices.Contains(public, c)
	}

	// The peer is another program, or has refused the request because it has no proof of this node.
	lacksProtocol := errors.Is(err, multistream.ErrNotSupported[protocol.ID]{})
	return unproven && (err == nil || lacksProtocol)
}

// isUnproven reports whether this node knows of no reason why a connected peer would send it a private block.
func (h *Holders) isUnproven(p peer.ID, c cid.Cid) bool {
	if h.o.Blocks.Status(c).Origin == access.Attachment || h.CameFrom(p, c) || h.isOutsider(p) {
		return false
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.grants[p] == nil && h.connected(p)
}

// probeCID returns the empty inline block, which every peer has. A peer that does not vouch for it has refused the request.
func probeCID() cid.Cid { return cid.NewCidV1(cid.Raw, multihash.Multihash{multihash.IDENTITY, 0}) }
