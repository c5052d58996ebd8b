package config

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/base/bitrate"
	"github.com/p2pnode/p2pnode/internal/base/quantity"
	"github.com/p2pnode/p2pnode/node"
)

// A check refuses a text, or returns it in the spelling that the rest of the program reads.
type check func(text string) (string, error)

// networkNameMax bounds a network's name in bytes; it is part of protocol names.
const networkNameMax = 32

func checkNetwork(name string) (string, error) {
	strange := strings.IndexFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	})
	if name == "" || len(name) > networkNameMax || strange >= 0 {
		return "", fmt.Errorf("%q is not a network name: use 1 to %d lowercase letters, digits or hyphens", name, networkNameMax)
	}
	return name, nil
}

func checkAddr(text string) (string, error) {
	addr, err := asciiMultiaddr(text)
	if err == nil {
		_, err = ma.NewMultiaddr(addr)
	}
	if err != nil {
		return "", fmt.Errorf("%q is not a multiaddr such as /ip4/192.0.2.1/tcp/4101: %w", text, err)
	}
	return addr, nil
}

func checkPeerAddr(text string) (string, error) {
	addr, err := asciiMultiaddr(text)
	if err == nil {
		_, err = peer.AddrInfoFromString(addr)
	}
	if err != nil {
		return "", fmt.Errorf("%q is not a multiaddr with /p2p/ID: %w", text, err)
	}
	return addr, nil
}

// checkPath catches "C:\new\test.key", which is valid TOML with a line end and a tab in it.
func checkPath(path string) (string, error) {
	if strings.ContainsFunc(path, unicode.IsControl) {
		return "", fmt.Errorf("%q contains a control character; %s", path, backslashAdvice)
	}
	return path, nil
}

func checkListen(text string) (string, error) {
	if isOff(text) {
		return Off, nil
	}
	addr, err := asciiHost(hostPort(text))
	if err != nil {
		return "", err
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return "", fmt.Errorf("%q is not host:port or off", text)
	}
	return addr, nil
}

// checkAPI refuses an address that other machines could reach.
func checkAPI(text string) (string, error) {
	addr, err := checkListen(strings.ToLower(text))
	if err != nil || addr == Off {
		return addr, err
	}
	if host, _, _ := net.SplitHostPort(addr); host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return "", fmt.Errorf("%q is not a loopback address", text)
	}
	return addr, nil
}

func checkLevel(level string) (string, error) {
	if strings.EqualFold(level, "warning") {
		return "warn", nil
	}
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return "", fmt.Errorf("%q is not debug, info, warn or error", level)
	}
	return level, nil
}

// checkGatewayHost takes names and addresses, and * for all.
func checkGatewayHost(text string) (string, error) {
	if text == "*" {
		return text, nil
	}
	host, err := asciiHost(text)
	if err == nil {
		_, err = gateway.ParseHost(host)
	}
	if err != nil {
		return "", fmt.Errorf("%q is not a host name, such as files.example.org", text)
	}
	return host, nil
}

// checkGatewayDomain takes names alone: an address has no names below it.
func checkGatewayDomain(text string) (string, error) {
	domain, err := asciiHost(text)
	if host, invalid := gateway.ParseHost(domain); err != nil || invalid != nil || net.ParseIP(host) != nil {
		return "", fmt.Errorf("%q is not a domain, such as example.org", text)
	}
	return domain, nil
}

// parseStorage reads how many bytes the repo may take, such as 50GB; 0 is unlimited.
func parseStorage(text string) (int64, error) {
	if isUnlimited(text) {
		return 0, nil
	}
	return quantity.Size(text)
}

func checkStorage(text string) (string, error) {
	n, err := parseStorage(text)
	if err == nil && n != 0 && n < node.StorageMaxMin {
		err = fmt.Errorf("%q is below the minimum of %s", text, humanize.Bytes(node.StorageMaxMin))
	}
	return text, err
}

// ParseLimit parses a value of limit_up or limit_down into bytes per second; 0 is unlimited.
func ParseLimit(text string) (int64, error) {
	if isUnlimited(text) {
		return 0, nil
	}
	r, err := bitrate.Parse(text)
	if least := bitrate.FromBytes(node.LimitMin); r != 0 && r < least {
		return 0, fmt.Errorf("%q is below the minimum of %s", text, least)
	}
	return r.Bytes(), err
}

func checkLimit(text string) (string, error) {
	_, err := ParseLimit(text)
	return text, err
}

func checkFormat(text string) (string, error) {
	format := strings.ToLower(text)
	if format != "text" && format != JSON {
		return "", fmt.Errorf("%q is not text or json", text)
	}
	return format, nil
}

// checkCollector does not quote the URL, which may hold a password.
func checkCollector(text string) (string, error) {
	if isOff(text) {
		return Off, nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return "", errors.New("use a URL such as http://127.0.0.1:4318, or off")
	}
	return text, nil
}

func checkTracePeer(id string) (string, error) {
	if _, err := peer.Decode(id); err != nil && id != "*" {
		return "", fmt.Errorf("%q is not a peer ID (12D3KooW…) or *", id)
	}
	return id, nil
}
