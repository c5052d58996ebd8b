package kuborepo

import (
	"encoding/base64"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Config is the part of Kubo's configuration that has a counterpart here. A nil pointer stands for Kubo's default.
type Config struct {
	Identity  struct{ PeerID, PrivKey string }
	Bootstrap []string // "auto" stands for the public network's peers
	Peering   struct {
		Peers []struct {
			ID    string
			Addrs []string
		}
	}
	Addresses struct{ Swarm, Announce, AppendAnnounce []string }
	Discovery struct{ MDNS struct{ Enabled *bool } }
	Routing   struct{ Type string }
	Gateway   struct{ NoFetch bool }
	Import    Import
}

// Import holds the settings that decide the CIDs of an add. The zero value is Kubo's default.
type Import struct {
	CidVersion, UnixFSFileMaxLinks, UnixFSDirectoryMaxLinks, UnixFSHAMTDirectoryMaxFanout int
	UnixFSRawLeaves                                                                       bool
	UnixFSChunker, HashFunction, UnixFSDAGLayout                                          string
}

// PrivateKey returns the identity in libp2p's encoding, and its peer ID.
func (c Config) PrivateKey() ([]byte, peer.ID, error) {
	data, err := base64.StdEncoding.DecodeString(c.Identity.PrivKey)
	var key crypto.PrivKey
	if err == nil {
		key, err = crypto.UnmarshalPrivateKey(data)
	}
	if err != nil {
		return nil, "", fmt.Errorf("read Identity.PrivKey in Kubo's config: %w", err)
	}
	id, err := peer.IDFromPrivateKey(key)
	return data, id, err
}
