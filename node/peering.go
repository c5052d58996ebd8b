package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/peering"
)

// PeeringInfo describes a peer that the node keeps connected.
type PeeringInfo struct {
	ID        string   `json:"id"`
	Addrs     []string `json:"addrs"` // as they were added, without /p2p/ID
	Connected bool     `json:"connected"`

	// Set while the peer is missing:
	MissingSince time.Time `json:"missing_since,omitzero"`
	Cause        string    `json:"cause,omitempty"`  // as in Finding; empty until a dial has failed
	Reason       string    `json:"reason,omitempty"` // the cause in words that follow "the peer"
}

// AddPeering keeps the node connected to peers until Close. They are redialled with backoff, never trimmed, asked for
// blocks first, and trusted as after Connect. Bans by BanPeer and Options.AddrFilters still apply.
//
// Each multiaddr ends in /p2p/ID, and those of one peer replace its earlier ones. A peer that is given as /p2p/ID
// alone, or whose addresses fail, is looked up. The node's own ID is skipped. AddPeering does not wait for a connection.
func (n *Node) AddPeering(addrs []string) error {
	if err := n.checkPeering(); err != nil {
		return fmt.Errorf("add peering: %w", err)
	}
	peers, err := p2phost.ParseAddrs(addrs)
	if err == nil {
		err = n.peering.Add(slices.DeleteFunc(peers, func(p peer.AddrInfo) bool { return p.ID == n.id })...)
	}
	return opError("add peering", err)
}

// RemovePeering undoes AddPeering for a peer, if it was added. The peer stays connected for now, and faults do
// not ban it until Close.
func (n *Node) RemovePeering(p peer.ID) error {
	err := n.checkPeering()
	if err == nil {
		err = p.Validate()
	}
	if err == nil {
		n.peering.Remove(p)
	}
	return opError("remove peering", err)
}

func (n *Node) checkPeering() error {
	if err := n.life.Err(); err != nil {
		return err
	}
	if n.peering == nil {
		return ErrOffline
	}
	return nil
}

// Peering returns the peers that the node keeps connected, ordered by ID.
func (n *Node) Peering() []PeeringInfo {
	if n.peering == nil {
		return nil
	}
	var list []PeeringInfo
	for _, p := range n.peering.List() {
		info := PeeringInfo{ID: p.ID.String(), Addrs: append([]string{}, sortedAddrs(p.Addrs)...), Connected: p.Connected, MissingSince: p.Lost}
		if p.Cause != "" {
			info.Cause, info.Reason = string(p.Cause), p.Cause.Words()
		}
		list = append(list, info)
	}
	return list
}

// openPeering makes the set of peers to stay connected to; nothing runs yet.
func (n *Node) openPeering(addrs []string) error {
	router := publicRouter{node: n, routers: n.routers()}
	prefer := func(p peer.ID, peered bool) {
		n.neighbours.SetPeered(p, peered)
		n.exchange.Prefer(p, peered)
	}
	n.peering = peering.New(peering.Options{Host: n.host, Admit: n.trust, Prefer: prefer, Find: router.FindPeer, Logger: n.log})
	n.background("peering", func(ctx context.Context) error { n.peering.Run(ctx); return nil })
	return n.AddPeering(addrs)
}
