package dht

import (
	"context"
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// ADD_PROVIDER has no answer, and writes to a dead or partitioned peer succeed until the connection times out. But
// a peer reads a stream's messages in order, so the answer to a later request on the same stream confirms them.
// A single record goes ahead of its walk's own request where it can. Others get a request for that purpose alone.

// unconfirmedMax is how many records are written before the peer must confirm them. More would queue ahead of fresh
// CIDs, and their echoes could fill the stream's window, after which a server stops reading.
const unconfirmedMax = 128

// deliver sends provider records to a peer in order, and returns how many of them it has confirmed.
func (d *DHT) deliver(ctx context.Context, p peer.ID, records []*pb.Message) (confirmed int) {
	if d.pacer.dialInTurn(ctx, peer.AddrInfo{ID: p}) != nil {
		return 0
	}
	timeout := netpath.Stretch(d.host, answerTime)
	opening, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := d.host.NewStream(opening, p, d.network.protocol())
	if err != nil {
		return 0
	}
	defer s.Close()
	for chunk := range slices.Chunk(records, unconfirmedMax) {
		sending, cancel := context.WithTimeout(ctx, timeout)
		err := useOrReset(sending, s, func() error { return writeConfirmed(s, chunk) })
		cancel()
		if err != nil {
			break
		}
		confirmed += len(chunk)
	}
	return confirmed
}

// writeConfirmed writes records, and waits until the peer has read them.
func writeConfirmed(s network.Stream, records []*pb.Message) error {
	request := pb.NewMessage(pb.Message_FIND_NODE, records[len(records)-1].Key, 0) // a list of providers may have megabytes
	_, err := roundTrip(s, records, request)
	return err
}
