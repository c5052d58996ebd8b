package config

import (
	"path/filepath"
	"slices"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node"
)

// A Restriction is a setting by which one configuration lets fewer peers or clients reach a node than another does.
type Restriction struct {
	Setting
	// Confines means that it decides which peers get public content, or hear of it.
	Confines bool
}

// LoadRestrictions reads the settings that can restrict access from the file of another repo, without the environment.
// A mistake in any other setting does not matter. The result of overrides in that repo's last run takes precedence.
func LoadRestrictions(dir string, overrides map[string]string) (*Config, error) {
	path := filepath.Join(dir, fileName)
	c := Default()
	keys := []string{"denylists"}
	for _, r := range c.restrictions(c) {
		keys = append(keys, r.key)
	}

	for _, key := range keys {
		file, err := readStatement(path, key)
		if err != nil {
			return nil, err
		}
		s, _ := c.Find(key) // a test checks the keys
		if raw, ok := file[s.Key]; ok {
			if err := s.set(raw); err != nil {
				return nil, invalid("", "read %s: %s: %v", path, s.Key, err)
			}
		}
		if text, ok := overrides[key]; ok {
			if err := s.parse(text); err != nil {
				return nil, invalid("", "read the flags of the last run in %s: %s: %v", dir, key, err)
			}
		}
	}
	return c, nil
}

// overrides returns the settings that can restrict access and come from a flag or the environment, which no file of a
// backup has. A default restricts nothing, and so must not hide a stricter value in the file.
func (c *Config) overrides() map[string]string {
	values := make(map[string]string)
	for _, r := range c.restrictions(c) {
		s, _ := c.Find(r.key) // a test checks the keys
		if text := Format(s.Value()); c.IsOverridden(r.key) && text != Format(s.Default) {
			values[r.key] = text
		}
	}
	return values
}

// StricterThan returns the settings by which c restricts access and other does not. It leaves out psk_file and
// denylists, which are compared by their files.
func (c *Config) StricterThan(other *Config) (list []Restriction) {
	for _, r := range c.restrictions(other) {
		if r.stricter {
			s, _ := c.Find(r.key)
			list = append(list, Restriction{s, r.confines})
		}
	}
	return list
}

type restriction struct {
	key      string
	confines bool
	stricter bool
}

// restrictions has a row for each setting that can restrict access. A test makes sure that no new setting is overlooked.
func (c *Config) restrictions(other *Config) []restriction {
	isNamed := c.Network != node.DefaultNetwork && c.Network != dht.NetworkPublic
	bothPublic := c.Network == dht.NetworkPublic && other.Network == dht.NetworkPublic
	hasAuth := func(c *Config) bool { return c.KuboAPIAuth != "" && c.KuboAPIAuth != noAuth }
	modes := []string{GatewayFetch, GatewayNoFetch, GatewayPinned}
	return []restriction{
		{"network", true, isNamed && c.Network != other.Network},
		{"bootstrap", true, bothPublic && len(c.Bootstrap) > 0 && len(other.Bootstrap) == 0}, // they replace the public ones
		{"provide", true, !c.Provide && other.Provide},
		{"listen", true, !c.listensEverywhere() && other.listensEverywhere()},
		{"addr_filters", true, !containsAll(other.AddrFilters, c.AddrFilters)},

		{"no_announce", false, !containsAll(other.NoAnnounce, c.NoAnnounce)},
		{"mdns", false, !c.MDNS && other.MDNS},
		{"browsers", false, !c.Browsers && other.Browsers},
		{"nat_traversal", false, !c.NATTraversal && other.NATTraversal},
		{"dht_server", false, !c.DHTServer && other.DHTServer},
		{"internet_bootstrap", false, len(c.InternetBootstrap) > 0 && len(other.InternetBootstrap) == 0},
		{"relay_allow", false, len(c.RelayAllow) > 0 && len(other.RelayAllow) == 0},
		{"gateway", false, c.Gateway == Off && other.Gateway != Off},
		{"gateway_mode", false, slices.Index(modes, c.GatewayMode) > slices.Index(modes, other.GatewayMode)},
		{"gateway_trustless", false, c.GatewayTrustless && !other.GatewayTrustless},
		{"kubo_api_auth", false, hasAuth(c) && !hasAuth(other)},
	}
}

// listensEverywhere reports whether peers can dial in through every interface.
func (c *Config) listensEverywhere() bool {
	return len(c.Listen) == 0 || slices.ContainsFunc(c.Listen, func(text string) bool {
		addr, err := ma.NewMultiaddr(text)
		return err == nil && manet.IsIPUnspecified(addr)
	})
}

func containsAll(list, members []string) bool {
	return !slices.ContainsFunc(members, func(m string) bool { return !slices.Contains(list, m) })
}
