package lab

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// InternetParams returns the parameters that a scenario needs for [Network.OpenInternet]: the number of servers, their
// half-life, and the share of each fault.
func InternetParams() (params []Param) {
	for _, p := range scenario.InternetParams() {
		params = append(params, Param(p))
	}
	return params
}

// Internet is a model of the public IPFS network: thousands of DHT servers and relays that come and go. Some are dead,
// silent or slow, and some list stale addresses or names that do not resolve. It ends with the run.
type Internet struct{ public *publicnet.Network }

// OpenInternet surrounds the peers with the public network. Call it once, before any peer starts.
func (n *Network) OpenInternet() (*Internet, error) {
	public, err := n.run.OpenInternet()
	if err != nil {
		return nil, err
	}
	return &Internet{public}, nil
}

// Place says how a peer is connected to an [Internet]. The zero value has a public address.
type Place struct {
	Home  bool // behind a router with NAT, which lets a stranger in only by a hole punch
	NoUDP bool // its QUIC packets are dropped
}

// Join connects a peer that has not started yet. A node then knows no other peer of the run, and uses the public
// network for internet tickets. If [Peer.Configure] sets its Network to "ipfs", it uses it for everything.
func (i *Internet) Join(p *Peer, place Place) { p.sim.JoinInternet(publicnet.Place(place)) }

// Bootstrap returns the bootstrap peers, for a plain host's DHT with the prefix /ipfs.
func (i *Internet) Bootstrap() []peer.AddrInfo { return i.public.Bootstrap() }

// DropRelays has the servers at which a peer holds a relay reservation vanish, and returns their number.
func (i *Internet) DropRelays(p *Peer) int { return i.public.DropRelays(p.sim.ID()) }
