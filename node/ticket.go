package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/ticket"
)

// Ticket makes a ticket for what is shared, with the addresses that this node has now. Whoever has it can get the
// content; so it goes to no log. The error is ErrNotShared or ErrOffline.
func (n *Node) Ticket(ctx context.Context, root cid.Cid) (_ string, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return "", fmt.Errorf("make ticket for %s: %w", root, err)
	}
	defer call.End(&err)
	s, err := n.shares.Get(ctx, root)
	if errors.Is(err, ErrNotPinned) {
		err = ErrNotShared
	}
	if err == nil && n.host == nil {
		err = ErrOffline
	}
	if err != nil {
		return "", fmt.Errorf("make ticket for %s: %w", root, err)
	}
	n.settle(ctx)
	return ticket.Ticket{Root: s.Cid, Name: s.Name, Size: s.Size, Folder: s.Folder, Network: n.network, Private: n.private,
		Secret: s.Secret, Expires: s.Expires, Peer: peer.AddrInfo{ID: n.id, Addrs: bestAddrs(n.host.Addrs())}}.String(), nil
}

const (
	// settleTime is how long after its start a node may need to find out how others reach it.
	settleTime = 4 * time.Second
	settlePoll = 20 * time.Millisecond
)

// settle waits until the node knows how others reach it, unless it has had the time to find out, or knows nobody who
// could help.
func (n *Node) settle(ctx context.Context) {
	for time.Since(n.began) < settleTime && (n.joins || len(n.host.Network().Peers()) > 0) {
		if s := n.relays.State(); !s.Used || s.Verdict != network.ReachabilityUnknown || !sleep(ctx, nil, settlePoll) {
			return
		}
	}
}

// OpenTicket reads a ticket, and has what it is for found from now on, until this node is closed: get it by the CID
// that is returned. While it is fetched, and as long as it is here then, this node is one of those that have it
// for others with the ticket.
func (n *Node) OpenTicket(ctx context.Context, text string) (Share, error) {
	if err := n.life.Err(); err != nil {
		return Share{}, fmt.Errorf("open ticket: %w", err)
	}
	t, err := ticket.Parse(text)
	switch {
	case err != nil:
		return Share{}, err
	case t.Expired(time.Now()):
		err = fmt.Errorf("%w, on %s", ErrExpired, t.Expires.Local().Format(time.DateTime))
	case n.host == nil:
		err = ErrOffline
	case t.Network != n.network:
		err = fmt.Errorf("%w: %s, and this node is in %s", ErrNetwork, t.Network, n.network)
	case t.Private != n.private:
		err = fmt.Errorf("%w: of the networks called %s only one has a key", ErrNetwork, t.Network)
	}
	if err != nil {
		return Share{}, fmt.Errorf("open ticket: %w", err)
	}
	if t.Peer.ID != n.id {
		n.relays.Name(t.Peer.ID)
		n.holders.add(t.Root, ticketed{key: t.Secret.Key(), maker: t.Peer})
	}
	return Share{Cid: t.Root, Name: t.Name, Size: t.Size, Folder: t.Folder, Expires: t.Expires}, nil
}
