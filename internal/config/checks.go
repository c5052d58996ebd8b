package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/bitrate"
	"github.com/p2pnode/p2pnode/node"
)

// networkNameMax bounds a network's name in bytes; it is part of protocol names.
const networkNameMax = 32

func checkNetwork(name string) error {
	strange := strings.IndexFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	})
	if name == "" || len(name) > networkNameMax || strange >= 0 {
		return fmt.Errorf("%q is not a network's name: 1 to %d of a-z, 0-9 and hyphens", name, networkNameMax)
	}
	return nil
}

func checkAddr(addr string) error {
	if _, err := ma.NewMultiaddr(addr); err != nil {
		return fmt.Errorf("%q is not a multiaddr: %w", addr, err)
	}
	return nil
}

func checkPeerAddr(addr string) error {
	if _, err := peer.AddrInfoFromString(addr); err != nil {
		return fmt.Errorf("%q is not a multiaddr with /p2p/ID: %w", addr, err)
	}
	return nil
}

func checkListen(addr string) error {
	if addr == Off {
		return nil
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return fmt.Errorf("%q is not host:port or off", addr)
	}
	return nil
}

// checkAPI refuses what other machines could reach.
func checkAPI(addr string) error {
	if err := checkListen(addr); err != nil || addr == Off {
		return err
	}
	host, _, _ := net.SplitHostPort(addr)
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return fmt.Errorf("%q is not a loopback address", addr)
	}
	return nil
}

func checkLevel(level string) error {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return fmt.Errorf("%q is not debug, info, warn or error", level)
	}
	return nil
}

// checkGatewayHost takes names and addresses, and * for all.
func checkGatewayHost(host string) error {
	if host == "*" {
		return nil
	}
	if _, err := gateway.ParseHost(host); err != nil {
		return fmt.Errorf("%q is not the name of a host, such as files.example.org", host)
	}
	return nil
}

// checkGatewayDomain takes names alone: an address has no names below it.
func checkGatewayDomain(domain string) error {
	if host, err := gateway.ParseHost(domain); err != nil || net.ParseIP(host) != nil {
		return fmt.Errorf("%q is not a domain, such as example.org", domain)
	}
	return nil
}

// parseStorage reads how many bytes the repo may take, such as 50GB; empty and 0 are no limit.
func parseStorage(text string) (int64, error) {
	if text = strings.TrimSpace(text); text == "" || text == "0" {
		return 0, nil
	}
	n, err := humanize.ParseBytes(text)
	if err != nil || n > math.MaxInt64 {
		return 0, fmt.Errorf("%q is not a size such as 50GB", text)
	}
	return int64(n), nil
}

func checkStorage(text string) error {
	n, err := parseStorage(text)
	if err == nil && n != 0 && n < node.StorageMaxMin {
		err = fmt.Errorf("%q is less than %s, which is the least", text, humanize.Bytes(node.StorageMaxMin))
	}
	return err
}

// ParseLimit parses a value of limit_up or limit_down into bytes per second; 0 is unlimited.
func ParseLimit(text string) (int64, error) {
	r, err := bitrate.Parse(cmp.Or(text, "0"))
	if least := bitrate.FromBytes(node.LimitMin); r != 0 && r < least {
		return 0, fmt.Errorf("%q is less than %s, which is the least", text, least)
	}
	return r.Bytes(), err
}

func checkLimit(text string) error {
	_, err := ParseLimit(text)
	return err
}

func checkFormat(format string) error {
	if format != "text" && format != JSON {
		return fmt.Errorf("%q is not text or json", format)
	}
	return nil
}

// checkCollector does not quote the URL, which may hold a password.
func checkCollector(text string) error {
	if text == Off {
		return nil
	}
	if u, err := url.Parse(text); err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("not a URL such as http://127.0.0.1:4318, nor off")
	}
	return nil
}

func checkTracePeer(id string) error {
	if _, err := peer.Decode(id); err != nil && id != "*" {
		return fmt.Errorf("%q is not a peer ID as p2pnode id prints it, nor *", id)
	}
	return nil
}
