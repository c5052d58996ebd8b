package config

import (
	"net/netip"

	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
	"github.com/p2pnode/p2pnode/node"
)

func checkRouter(text string) (string, error) {
	_, err := provideraddr.ParseRouter(text)
	return text, err
}

// Subnets returns ProviderSubnets parsed.
func (c *Config) Subnets() []netip.Prefix { return parseSubnets(c.ProviderSubnets) }

// setRouters copies the settings of delegated routing and HTTP retrieval.
func (c *Config) setRouters(o *node.Options) error {
	o.Routers = c.Routers
	o.HTTPRetrieval = c.HTTPRetrieval
	o.ProviderSubnets = c.Subnets()
	if c.PSKFile != "" && (len(c.Routers) > 0 || c.HTTPRetrieval) {
		return invalid("turn off routers and http_retrieval, or psk_file",
			"use routers or http_retrieval with psk_file (%s): a private network never names its content to outsiders", c.Origin("psk_file"))
	}
	return nil
}
