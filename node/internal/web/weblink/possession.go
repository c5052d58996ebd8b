package weblink

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/reqresp"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
)

// A sender chooses its DAG, and could link to any private block of the host whose CID it knows. But honest senders
// have blocks in common too. So a host serves a block that came from elsewhere only if the sender proves that it has it.
//
//	request: the ticket's secret (16), the CID, padded with zeros (80)
//	answer:  the HMAC-SHA256 of the block, keyed by the sender's ID, or zeros (32)
const (
	possessionProtocol = "/p2pnode/web-block/1"
	possessionSize     = len(ticket.Secret{}) + 80
	// proofsMax is how many proofs a host asks of one sender at a time.
	proofsMax = 16
)

// possession admits twice proofsMax, since a sender still counts a request for a moment after its answer.
func possession(o Options) *reqresp.Protocol {
	return &reqresp.Protocol{Life: o.Life, RequestSize: possessionSize, AnswerSize: sha256.Size, Timeout: streamTime, AnswersPerPeerMax: 2 * proofsMax}
}

func proofOf(b block.Block, sender peer.ID) []byte {
	mac := hmac.New(sha256.New, []byte(sender))
	mac.Write(b.RawData())
	return mac.Sum(nil)
}

func (s *Sender) provePossession(ctx context.Context, stream network.Stream, request []byte) []byte {
	secret := ticket.Secret(request)
	_, c, err := cid.CidFromBytes(request[len(secret):])
	if _, hosts := s.record(KeyOf(secret, stream.Conn().RemotePeer())); hosts && err == nil && s.o.Holders.Gives(ctx, secret, c) {
		if b, err := s.o.Local.Get(ctx, c); err == nil {
			return proofOf(b, s.o.Host.ID())
		}
	}
	return make([]byte, sha256.Size)
}

// confined gives only the blocks that the issuer of a ticket has.
type confined struct {
	site.Blocks
	host   *server
	ticket ticket.Ticket
}

// Get returns a block if it came from the ticket's issuer, or if the issuer proves that it has the block too. Any other
// is reported as not found, so that a link cannot expose the host's other blocks.
func (f confined) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	o, sender := f.host.o, f.ticket.Peer.ID
	b, err := f.Blocks.Get(ctx, c)
	if _, inline := block.Inline(c); err != nil || inline || o.Holders.CameFrom(sender, c) {
		return b, err
	}
	proofs := f.host.guests[sender].proofs
	if err := proofs.Acquire(ctx, 1); err != nil {
		return block.Block{}, err
	}
	defer proofs.Release(1)
	request := make([]byte, possessionSize)
	copy(request, append(f.ticket.Secret[:], c.Bytes()...))
	var proof []byte
	err = redial.Across(ctx, o.Host, sender, func() (err error) {
		proof, err = possession(o).Ask(ctx, o.Host, sender, possessionProtocol, request)
		return err
	})
	if err != nil || !hmac.Equal(proof, proofOf(b, sender)) {
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	return b, nil
}
