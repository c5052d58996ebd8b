package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/quantity"
)

// The values of GatewayMode.
const (
	GatewayFetch   = "fetch"    // any content, from the network if need be
	GatewayNoFetch = "no-fetch" // the public blocks in the repo
	GatewayPinned  = "pinned"   // pins and public shares
)

func checkGatewayMode(text string) (string, error) {
	switch mode := strings.ReplaceAll(strings.ToLower(text), "_", "-"); mode {
	case GatewayFetch, GatewayNoFetch, GatewayPinned:
		return mode, nil
	case "trustless":
		return "", errors.New("trustless is a setting of its own, gateway_trustless, which combines with every mode")
	}
	return "", fmt.Errorf("%q is not fetch, no-fetch or pinned", text)
}

func checkTrustlessHost(text string) (string, error) {
	if text == "*" {
		return "", errors.New("* is not a host name: set gateway_trustless to cover all")
	}
	return checkGatewayHost(text)
}

// RetrievalTimeout returns GatewayRetrievalTimeout parsed.
func (c *Config) RetrievalTimeout() time.Duration {
	d, _ := quantity.Duration(c.GatewayRetrievalTimeout) // checked when set
	return d
}

func checkRetrievalTimeout(text string) (string, error) {
	if d, err := quantity.Duration(text); err != nil || d <= 0 {
		return "", fmt.Errorf("%q is not a time above zero, such as 10s or 2m", text)
	}
	return text, nil
}

// checkDenylist makes the path absolute, since the daemon may start in another folder.
func checkDenylist(text string) (string, error) {
	if strings.Contains(text, "://") {
		return "", fmt.Errorf("%q is a URL: download the list, and give the path of the file", text)
	}
	if _, err := checkPath(text); err != nil {
		return "", err
	}
	return filepath.Abs(text)
}
