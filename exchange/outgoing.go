package exchange

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Copier copies the bytes of blocks that go to a peer. It need not hash them, which costs more
// than all else about sending them: the peer does, and believes nobody.
type Copier interface {
	// Copy appends the bytes of a block to dst. ok is false, and dst is as it was, if they are not
	// here, or may not be what was stored: then the Store finds out.
	Copy(dst []byte, c cid.Cid) (_ []byte, ok bool)
}

// outgoing holds the bytes of the blocks of one reply. Nobody else sees them, so the next reply
// gets the memory.
type outgoing struct {
	x      *Exchange
	copied []byte
	ended  []func() // from Options.OnSend
}

func (x *Exchange) outgoing() *outgoing {
	if o, ok := x.idle.Get().(*outgoing); ok {
		return o
	}
	return &outgoing{x: x}
}

// readFor is read for a block that is about to be written to p.
func (o *outgoing) readFor(ctx context.Context, p peer.ID, c cid.Cid) ([]byte, error) {
	data, err := o.read(ctx, c)
	if err == nil && o.x.o.OnSend != nil {
		if ended := o.x.o.OnSend(p, c, len(data)); ended != nil {
			o.ended = append(o.ended, ended)
		}
	}
	return data, err
}

// read returns the bytes of a block, which are valid until done.
func (o *outgoing) read(ctx context.Context, c cid.Cid) ([]byte, error) {
	if o.x.o.Copier != nil {
		from := len(o.copied)
		if all, ok := o.x.o.Copier.Copy(o.copied, c); ok {
			o.copied = all
			return all[from:len(all):len(all)], nil
		}
	}
	b, err := o.x.o.Store.Get(ctx, c)
	return b.RawData(), err
}

// done ends the reply, once it is written.
func (o *outgoing) done() {
	for _, ended := range o.ended {
		ended()
	}
	o.copied, o.ended = o.copied[:0], nil
	o.x.idle.Put(o)
}
