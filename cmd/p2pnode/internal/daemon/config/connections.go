package config

import (
	"fmt"
	"strconv"

	"github.com/p2pnode/p2pnode/node"
)

// countMax bounds the settings that count connections or requests, far above what a machine carries.
const countMax = 1_000_000

// checkCount takes a positive number, or 0 or nothing for the default.
func checkCount(text string) (string, error) {
	if n, err := strconv.Atoi(text); text != "" && (err != nil || n < 0 || n > countMax) {
		return "", fmt.Errorf("%q is not a whole number from 1 to %d, or 0 for the default", text, countMax)
	}
	return text, nil
}

// count reads a value that has passed checkCount.
func count(text string) int {
	n, _ := strconv.Atoi(text) // 0 if it is empty
	return n
}

// GatewayRequests returns GatewayConcurrency parsed; 0 stands for the default.
func (c *Config) GatewayRequests() int { return count(c.GatewayConcurrency) }

// setWatermarks copies the limits of the connections to peers.
func (c *Config) setWatermarks(o *node.Options) error {
	o.ConnectionsLow, o.ConnectionsHigh = count(c.ConnectionsLow), count(c.ConnectionsHigh)
	if o.ConnectionsHigh > 0 && o.ConnectionsLow > o.ConnectionsHigh {
		return invalid("lower the first or raise the second", "use connections_low = %d (%s) with connections_high = %d (%s)",
			o.ConnectionsLow, c.Origin("connections_low"), o.ConnectionsHigh, c.Origin("connections_high"))
	}
	return nil
}
