package config

import (
	"errors"
	"net/url"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
)

// checkWebURL refuses a path, which the capitals of a QR code would change. It does not quote the URL, which may hold a password.
func checkWebURL(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	u, err := url.Parse(text)
	isWeb := err == nil && u.Hostname() != "" && (u.Scheme == "https" || u.Scheme == "http")
	if !isWeb || !strings.EqualFold(strings.TrimSuffix(text, "/"), u.Scheme+"://"+u.Host) {
		return "", errors.New("use a URL without a path, such as https://files.example.org")
	}
	host, err := asciiHost(u.Host)
	return u.Scheme + "://" + host, err
}

func checkSender(text string) (string, error) {
	id, err := ParsePeer(text)
	return id.String(), err
}

// WebSenders returns web_for parsed.
func (c *Config) WebSenders() (ids []peer.ID) {
	for _, text := range c.WebFor {
		id, _ := peer.Decode(text) // checked when set
		ids = append(ids, id)
	}
	return ids
}
