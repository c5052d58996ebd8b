package config

import (
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// quotaMin is the lowest quota in bytes. A smaller one is most likely a number without its unit.
const quotaMin = 100e3

// checkOwner accepts the ID of a peer that can sign documents.
func checkOwner(text string) (string, error) {
	id, err := ParsePeer(text)
	if err != nil {
		return "", fmt.Errorf("%w; ask the owner for the first line of p2pnode id", err)
	}
	if key, err := id.ExtractPublicKey(); err != nil || key.Type() != crypto.Ed25519 {
		return "", fmt.Errorf("%q has no Ed25519 key, so it cannot own documents", text)
	}
	return id.String(), nil
}

func checkQuota(text string) (string, error) {
	n, err := parseStorage(text)
	if err == nil && n != 0 && n < quotaMin {
		err = fmt.Errorf("%q is below the minimum of 100kB", text)
	}
	return text, err
}

// SetKeeper sets the options that follow from keep_for, keep_quota and keep_owner_quota.
func (c *Config) SetKeeper(o *node.Options) {
	o.KeepQuota, _ = parseStorage(c.KeepQuota) // checked when set
	o.KeepOwnerQuota, _ = parseStorage(c.KeepOwnerQuota)
	for _, text := range c.KeepFor {
		if id, _ := peer.Decode(text); !slices.Contains(o.KeepFor, id) {
			o.KeepFor = append(o.KeepFor, id)
		}
	}
}
