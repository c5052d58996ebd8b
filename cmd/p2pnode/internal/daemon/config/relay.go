package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// nobody is the entry of relay_allow that names no peer. An empty list would admit the whole network.
const nobody = "none"

// ParsePeer reads a peer ID, or takes it from the end of an address: p2pnode id prints both.
func ParsePeer(text string) (peer.ID, error) {
	id, err := peer.Decode(text[strings.LastIndex(text, "/")+1:])
	if err != nil {
		return "", fmt.Errorf("%q is not a peer ID, such as 12D3KooW…", text)
	}
	return id, nil
}

func checkAllowed(text string) (string, error) {
	if strings.EqualFold(text, nobody) {
		return nobody, nil
	}
	id, err := ParsePeer(text)
	return id.String(), err
}

// FormatAllowed returns the value of relay_allow for a node.RelayPolicy's list.
func FormatAllowed(list []peer.ID) string {
	if list != nil && len(list) == 0 {
		return nobody
	}
	var texts []string
	for _, id := range list {
		texts = append(texts, id.String())
	}
	return Format(texts)
}

// ParseRelayRate parses a value of relay_rate or relay_peer_rate into a rate of node.RelayPolicy.
func ParseRelayRate(text string) (int64, error) {
	rate, err := ParseLimit(text)
	return cmp.Or(rate, -1), err
}

// RelayPolicy returns relay_allow, relay_rate and relay_peer_rate parsed.
func (c *Config) RelayPolicy() (p node.RelayPolicy) {
	p.BytesPerSec, _ = ParseRelayRate(c.RelayRate) // checked when set
	p.PeerBytesPerSec, _ = ParseRelayRate(c.RelayPeerRate)
	if len(c.RelayAllow) > 0 {
		p.Allow = []peer.ID{}
	}
	for _, text := range c.RelayAllow {
		if id, err := peer.Decode(text); err == nil && !slices.Contains(p.Allow, id) { // not the entry nobody
			p.Allow = append(p.Allow, id)
		}
	}
	return p
}
