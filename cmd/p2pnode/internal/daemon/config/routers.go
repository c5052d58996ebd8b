package config

import (
	"fmt"
	"net/netip"

	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
	"github.com/p2pnode/p2pnode/node"
)

func checkRouter(text string) (string, error) {
	_, err := provideraddr.ParseRouter(text)
	return text, err
}

// checkSubnet takes a single address for the subnet that has no other.
func checkSubnet(text string) (string, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		text = netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen()).String()
	}
	subnet, err := netip.ParsePrefix(text)
	if err != nil {
		return "", fmt.Errorf("%q is not a subnet, such as 10.0.0.0/8", text)
	}
	return subnet.Masked().String(), nil
}

// Subnets returns ProviderSubnets parsed.
func (c *Config) Subnets() (subnets []netip.Prefix) {
	for _, text := range c.ProviderSubnets {
		subnets = append(subnets, netip.MustParsePrefix(text)) // checked when set
	}
	return subnets
}

// setRouters copies the settings of delegated routing and HTTP retrieval.
func (c *Config) setRouters(o *node.Options) error {
	o.Routers, o.HTTPRetrieval, o.ProviderSubnets = c.Routers, c.HTTPRetrieval, c.Subnets()
	if c.PSKFile != "" && (len(c.Routers) > 0 || c.HTTPRetrieval) {
		return invalid("turn off routers and http_retrieval, or psk_file",
			"use routers or http_retrieval with psk_file (%s): a private network never names its content to outsiders", c.Origin("psk_file"))
	}
	return nil
}
