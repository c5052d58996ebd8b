package weblink

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/web/thumbnail"
	"github.com/p2pnode/p2pnode/unixfs"
)

// thumbnailProtocol carries a host's thumbnailRequest. The answer is a JPEG, or empty if the file has no thumbnail. The
// sender makes it, so a gallery costs its uplink no photo, and a host decodes no stranger's image.
const thumbnailProtocol = "/p2pnode/web-thumbnail/1"

type thumbnailRequest struct {
	Secret ticket.Secret `json:"secret"`
	File   cid.Cid       `json:"file"`
}

func (s *server) askThumbnail(ctx context.Context, t ticket.Ticket, file cid.Cid) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, leaseTime)
	defer cancel()
	return s.o.askSender(ctx, t.Peer.ID, thumbnailProtocol, thumbnailRequest{t.Secret, file}, thumbnail.SizeMax)
}

func (s *Sender) giveThumbnail(ctx context.Context, from peer.ID, r thumbnailRequest) ([]byte, error) {
	_, hosts := s.record(KeyOf(r.Secret, from))
	if !hosts || !r.File.Defined() || !s.o.Holders.Gives(ctx, r.Secret, r.File) {
		return nil, errNotHosted
	}
	return s.makeThumbnail(ctx, r.File)
}

func (s *Sender) makeThumbnail(ctx context.Context, file cid.Cid) ([]byte, error) {
	f, err := unixfs.Open(ctx, s.o.Local, file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	f.LimitReadAhead(1) // the decoder is slower than any disk
	return s.thumbnails.Make(ctx, f)
}
