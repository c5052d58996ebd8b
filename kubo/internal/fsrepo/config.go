package fsrepo

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Config is Kubo's configuration, of any version.
type Config struct {
	Identity  struct{ PeerID, PrivKey string }
	Bootstrap []string // "auto" stands for the public network's peers
	Peering   struct {
		Peers []struct {
			ID    string
			Addrs []string
		}
	}
	values map[string]string // by dotted key; no value is an object
}

// UnmarshalJSON keeps every key, known or not.
func (c *Config) UnmarshalJSON(data []byte) error {
	type fields Config
	var tree map[string]any
	err := errors.Join(json.Unmarshal(data, (*fields)(c)), json.Unmarshal(data, &tree))
	c.values = make(map[string]string)
	c.flatten("", tree)
	return err
}

func (c *Config) flatten(prefix string, tree map[string]any) {
	for name, v := range tree {
		switch key := prefix + name; v := v.(type) {
		case map[string]any:
			c.flatten(key+".", v)
		case nil:
			c.values[key] = ""
		case float64:
			c.values[key] = strconv.FormatFloat(v, 'f', -1, 64)
		default:
			c.values[key] = strings.Trim(fmt.Sprint(v), "[]")
		}
	}
}

// Keys returns the dotted keys in order.
func (c Config) Keys() []string { return slices.Sorted(maps.Keys(c.values)) }

// Lookup returns the value of a key, whose case Kubo ignores. Spaces separate the members of a list, and null is "".
func (c Config) Lookup(key string) (text string, found bool) {
	text, found = c.values[key]
	if text != "" {
		return text, true
	}
	for spelled, v := range c.values {
		if strings.EqualFold(spelled, key) {
			text, found = max(text, v), true
		}
	}
	return text, found
}

// Text is Lookup for a key whose absence means the same as null.
func (c Config) Text(key string) string {
	text, _ := c.Lookup(key)
	return text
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
