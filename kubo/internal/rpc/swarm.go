package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multibase"

	"github.com/p2pnode/p2pnode/node"
)

func (s *server) swarmCommands() map[string]command {
	return map[string]command{
		"id":                 {run: s.id, argsMax: 1, texts: "peerid-base"},
		"swarm/peers":        {run: s.swarmPeers, bools: "verbose|v latency direction identify"},
		"swarm/connect":      {run: s.swarmConnect, arg: "address", argsMin: 1, argsMax: many, body: bodyArgs},
		"swarm/disconnect":   {run: s.swarmDisconnect, arg: "address", argsMin: 1, argsMax: many, body: bodyArgs},
		"swarm/addrs":        {run: s.swarmAddrs},
		"swarm/addrs/local":  {run: s.swarmAddrsLocal, bools: "id"},
		"swarm/addrs/listen": {run: s.swarmAddrsListen},
		"bootstrap":          {run: s.bootstrapList},
		"bootstrap/list":     {run: s.bootstrapList},
		"stats/bw":           {run: s.statsBandwidth, bools: "poll", texts: "interval|i", refused: "peer|p proto|t", endless: true},
	}
}

type identity struct {
	ID           string
	PublicKey    []byte
	Addresses    []string
	AgentVersion string
	Protocols    []string
}

// stringList is the answer of several calls.
type stringList struct{ Strings []string }

const webRTCDirect = "/webrtc-direct"

// listable returns the addresses that clients get. Every daemon has WebRTC-direct addresses by default, and
// ipfs-http-client fails a whole call on one.
func (s *server) listable(addrs []string) []string {
	if s.options.WebRTCAddrs {
		return addrs
	}
	return slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return strings.Contains(addr, webRTCDirect) })
}

func (s *server) identify(ctx context.Context, p peer.ID) (identity, error) {
	found, err := s.node.Identify(ctx, p)
	id := identity{p.String(), append([]byte{}, found.PublicKey...), []string{}, found.Agent, found.Protocols}
	for _, addr := range s.listable(found.Addrs) {
		id.Addresses = append(id.Addresses, addr+"/p2p/"+p.String())
	}
	if p == s.node.ID() {
		id.AgentVersion = "p2pnode/" + s.options.Version
	}
	return id, err
}

func (s *server) id(ctx context.Context, c *call) (err error) {
	p := s.node.ID()
	if len(c.args) > 0 {
		if p, err = peer.Decode(c.args[0]); err != nil {
			return errors.New("invalid peer id")
		}
	}
	id, err := s.identify(ctx, p)
	if err != nil {
		return err
	}

	if name := c.text("peerid-base", "b58mh"); name != "b58mh" && name != "v0" {
		base, err := multibase.EncoderByName(name)
		if err != nil {
			return err
		}
		id.ID = peer.ToCid(p).Encode(base)
	}
	return c.reply(id)
}

type connection struct {
	Addr, Peer string
	Latency    string            `json:",omitempty"`
	Direction  network.Direction `json:",omitempty"`
	Identify   identity
}

func (s *server) swarmPeers(ctx context.Context, c *call) error {
	var list []connection
	wants := func(option string) bool { return c.bool("verbose", false) || c.bool(option, false) }
	for _, p := range s.node.Peers() {
		conn := connection{Addr: p.Addr, Peer: p.ID, Identify: identity{PublicKey: []byte{}}}
		if !s.options.WebRTCAddrs { // a browser stays in the list, under its IP address and port
			conn.Addr, _, _ = strings.Cut(conn.Addr, webRTCDirect)
		}
		if wants("latency") {
			conn.Latency = "n/a"
			if p.RTT > 0 {
				conn.Latency = p.RTT.String()
			}
		}
		if wants("direction") {
			conn.Direction = network.DirOutbound
			if p.Direction == "inbound" {
				conn.Direction = network.DirInbound
			}
		}
		if id, err := peer.Decode(p.ID); err == nil && wants("identify") {
			conn.Identify, _ = s.identify(node.LocalOnly(ctx), id) // a peer that has just left gets the known fields
		}
		list = append(list, conn)
	}
	slices.SortFunc(list, func(a, b connection) int { return strings.Compare(a.Addr, b.Addr) })
	return c.reply(struct{ Peers []connection }{list})
}

// peersOf groups addresses by their peers, in the order of first mention.
func peersOf(addrs []string) (order []peer.ID, byPeer map[peer.ID][]string, _ error) {
	byPeer = make(map[peer.ID][]string)
	for _, addr := range addrs {
		info, err := peer.AddrInfoFromString(addr)
		if err != nil {
			return nil, nil, fmt.Errorf("read the address %.200q: it must end in /p2p/ID: %w", addr, err)
		}
		if _, known := byPeer[info.ID]; !known {
			order, byPeer[info.ID] = append(order, info.ID), nil
		}
		if len(info.Addrs) > 0 {
			byPeer[info.ID] = append(byPeer[info.ID], addr)
		}
	}
	return order, byPeer, nil
}

// swarmConnect needs one address of each peer to work, and looks up a peer that is given without any.
func (s *server) swarmConnect(ctx context.Context, c *call) error {
	peers, addrs, err := peersOf(c.args)
	if err != nil {
		return err
	}
	var result stringList
	for _, p := range peers {
		if len(addrs[p]) == 0 {
			_, err = s.node.Identify(ctx, p)
		}
		for _, addr := range addrs[p] {
			if err = s.node.Connect(ctx, addr); err == nil {
				break
			}
		}
		if err != nil {
			return fmt.Errorf("connect %s failure: %w", p, err)
		}
		result.Strings = append(result.Strings, fmt.Sprintf("connect %s success", p))
	}
	return c.reply(result)
}

func (s *server) swarmDisconnect(_ context.Context, c *call) error {
	peers, _, err := peersOf(c.args)
	if err != nil {
		return err
	}
	var result stringList
	connected := s.node.Peers()
	for _, p := range peers {
		outcome := "success"
		if !slices.ContainsFunc(connected, func(info node.PeerInfo) bool { return info.ID == p.String() }) {
			outcome = "failure: not connected"
		} else if err := s.node.Disconnect(p); err != nil {
			outcome = "failure: " + err.Error()
		}
		result.Strings = append(result.Strings, fmt.Sprintf("disconnect %s %s", p, outcome))
	}
	return c.reply(result)
}

// swarmAddrs lists the addresses of this node and of the connected peers.
func (s *server) swarmAddrs(ctx context.Context, c *call) error {
	addrs := make(map[string][]string)
	for _, p := range append(s.node.Peers(), node.PeerInfo{ID: s.node.ID().String()}) {
		id, err := peer.Decode(p.ID)
		if err != nil {
			return err
		}
		found, err := s.node.Identify(node.LocalOnly(ctx), id)
		if err != nil {
			return err
		}
		if list := s.listable(found.Addrs); len(list) > 0 {
			addrs[p.ID] = list
		}
	}
	return c.reply(struct{ Addrs map[string][]string }{addrs})
}

func (s *server) swarmAddrsLocal(ctx context.Context, c *call) error {
	if c.bool("id", false) {
		return c.reply(stringList{slices.Sorted(slices.Values(s.listable(s.node.Addrs())))})
	}
	self, err := s.node.Identify(ctx, s.node.ID())
	if err != nil {
		return err
	}
	return c.reply(stringList{s.listable(self.Addrs)})
}

func (s *server) swarmAddrsListen(ctx context.Context, c *call) error {
	self, err := s.node.Identify(ctx, s.node.ID())
	if err != nil {
		return err
	}
	return c.reply(stringList{self.Listen})
}

func (s *server) bootstrapList(_ context.Context, c *call) error {
	return c.reply(struct{ Peers []string }{append([]string{}, s.options.Bootstrap...)})
}
