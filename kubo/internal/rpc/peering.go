package rpc

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
)

// peeringCommands change the running node only, as in Kubo.
func (s *server) peeringCommands() map[string]command {
	return map[string]command{
		"swarm/peering/add": {run: s.peeringAdd, arg: "address", argsMin: 1, argsMax: many},
		"swarm/peering/ls":  {run: s.peeringList},
		"swarm/peering/rm":  {run: s.peeringRemove, arg: "ID", argsMin: 1, argsMax: many},
	}
}

type peeringResult struct{ ID, Status string }

func (s *server) peeringAdd(_ context.Context, c *call) error {
	peers, _, err := peersOf(c.args)
	if err != nil {
		return err
	}
	if err := s.node.AddPeering(c.args); err != nil {
		return err
	}
	for _, p := range peers {
		if err := c.emit(peeringResult{p.String(), "success"}); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) peeringRemove(_ context.Context, c *call) error {
	for _, arg := range c.args {
		p, err := peer.Decode(arg)
		if err != nil {
			return fmt.Errorf("read the peer ID %.200q: %w", arg, err)
		}
		if err := s.node.RemovePeering(p); err != nil {
			return err
		}
		if err := c.emit(peeringResult{p.String(), "success"}); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) peeringList(_ context.Context, c *call) error {
	type addrInfo struct {
		ID    string
		Addrs []string
	}
	peers := []addrInfo{}
	for _, p := range s.node.Peering() {
		peers = append(peers, addrInfo{p.ID, p.Addrs})
	}
	return c.reply(struct{ Peers []addrInfo }{peers})
}
