package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
)

// routingCommands send the results of their lookups, and none of Kubo's events about the steps.
func (s *server) routingCommands() map[string]command {
	return map[string]command{
		"routing/findprovs": {run: s.findProviders, arg: "key", argsMin: 1, argsMax: 1, ints: "num-providers|n"},
		"routing/findpeer":  {run: s.findPeer, arg: "peerID", argsMin: 1, argsMax: 1},
		"routing/provide":   {run: s.provide, arg: "key", argsMin: 1, argsMax: many, body: bodyArgs, bools: "recursive|r"},
	}
}

func (s *server) findProviders(ctx context.Context, c *call) error {
	left := c.int("num-providers", 20)
	if left < 1 {
		return errors.New("number of providers must be greater than 0")
	}
	at, err := s.resolve(ctx, s.node.Session(ctx), c.args[0])
	if err != nil {
		return err
	}
	for provider, err := range s.node.FindProviders(ctx, at.cid) {
		if err == nil {
			err = c.emitNow(&routing.QueryEvent{Type: routing.Provider, Responses: []*peer.AddrInfo{&provider}})
		}
		left--
		if err != nil || left == 0 {
			return err
		}
	}
	return nil
}

func (s *server) findPeer(ctx context.Context, c *call) error {
	id, err := peer.Decode(c.args[0])
	if err != nil {
		return errors.New("invalid peer id")
	}
	if id == s.node.ID() {
		return errors.New("finding your own node in the DHT is currently not supported")
	}
	found, err := s.node.Identify(ctx, id)
	if err != nil {
		return err
	}
	info := peer.AddrInfo{ID: id}
	for _, text := range found.Addrs {
		if addr, err := ma.NewMultiaddr(text); err == nil {
			info.Addrs = append(info.Addrs, addr)
		}
	}
	return c.emit(&routing.QueryEvent{Type: routing.FinalPeer, Responses: []*peer.AddrInfo{&info}})
}

// provide returns when its schedule is on disk. The provider records are published soon after, and republished while
// the blocks stay.
func (s *server) provide(ctx context.Context, c *call) error {
	g, all := s.node.Session(node.LocalOnly(ctx)), cid.NewSet()
	roots, err := s.resolveAll(ctx, g, c.args)
	visit := func(e edge) (block.Block, error) {
		if !all.Visit(e.Cid) {
			return block.Block{}, nil
		}
		b, err := g.Get(ctx, e.Cid)
		if errors.Is(err, block.ErrNotFound) {
			err = fmt.Errorf("block %s not found locally, cannot provide", e.Cid)
		}
		if !c.bool("recursive", false) {
			b = block.Block{}
		}
		return b, err
	}
	for i := 0; err == nil && i < len(roots); i++ {
		err = walk(ctx, g, roots[i], visit)
	}
	if err != nil {
		return err
	}
	return s.node.ProvideAll(ctx, all.Keys())
}
