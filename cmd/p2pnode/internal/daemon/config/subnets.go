package config

import (
	"net/netip"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
)

func checkSubnet(text string) (string, error) {
	subnet, err := addrfilter.ParseSubnet(text)
	if err != nil {
		return "", err
	}
	return subnet.String(), nil
}

func checkSubnetOrAddr(text string) (string, error) {
	if subnet, err := checkSubnet(text); err == nil {
		return subnet, nil
	}
	_, err := addrfilter.Parse([]string{text})
	return text, err
}

// parseSubnets reads values that have passed checkSubnet.
func parseSubnets(texts []string) []netip.Prefix {
	var subnets []netip.Prefix
	for _, text := range texts {
		subnets = append(subnets, netip.MustParsePrefix(text))
	}
	return subnets
}
