package config

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/idna"
)

// unquote removes the spaces and quotes around a value that cmd.exe and Docker's env files leave there.
func unquote(text string) string {
	text = strings.TrimSpace(text)
	if n := len(text); n >= 2 && text[0] == text[n-1] && (text[0] == '"' || text[0] == '\'') {
		return text[1 : n-1]
	}
	return text
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "t", "1", "yes", "on":
		return true, nil
	case "false", "f", "0", "no", Off:
		return false, nil
	}
	return false, fmt.Errorf("%q is not true or false", text)
}

// isOff reports whether text turns off a service or a limit.
func isOff(text string) bool {
	switch strings.ToLower(text) {
	case Off, "false", "no", "none":
		return true
	}
	return false
}

func isUnlimited(text string) bool {
	return text == "" || isOff(text) || strings.EqualFold(text, "unlimited")
}

// ExpandHome replaces a leading ~ by the home folder, as a shell does for an argument but not for a
// variable, a file or --flag=~/path. A path that exists with the ~ in it stays.
func ExpandHome(path string) string {
	rest, ok := strings.CutPrefix(path, "~")
	namesUser := rest != "" && !os.IsPathSeparator(rest[0])
	if !ok || namesUser {
		return path
	}
	home, err := os.UserHomeDir()
	if _, missing := os.Lstat(path); err != nil || missing == nil {
		return path
	}
	if len(rest) > 1 && os.IsPathSeparator(rest[len(rest)-1]) { // which says that it is a folder
		return filepath.Join(home, rest) + string(filepath.Separator)
	}
	return filepath.Join(home, rest)
}

// asciiDomain returns an international domain name as DNS and browsers send it: xn--mnchen-3ya.de.
func asciiDomain(name string) (string, error) {
	if !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return name, nil
	}
	ascii, err := idna.Lookup.ToASCII(name)
	typographic := func(r rune) bool { return r != '-' && unicode.In(r, unicode.Pi, unicode.Pf, unicode.Ps, unicode.Pd) }
	if err != nil || strings.ContainsFunc(name, typographic) { // which IDNA would encode
		return "", fmt.Errorf("%q is not a domain name", name)
	}
	return ascii, nil
}

// asciiHost is asciiDomain for a host that may have a port.
func asciiHost(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return asciiDomain(text)
	}
	host, err = asciiDomain(host)
	return net.JoinHostPort(host, port), err
}

// asciiMultiaddr is asciiDomain for the names in a multiaddr.
func asciiMultiaddr(addr string) (_ string, err error) {
	parts := strings.Split(addr, "/")
	for i := 1; i < len(parts) && err == nil; i++ {
		switch parts[i-1] {
		case "dns", "dns4", "dns6", "dnsaddr", "sni":
			parts[i], err = asciiDomain(parts[i])
		}
	}
	return strings.Join(parts, "/"), err
}

// hostPort returns host:port for a port alone, which is on loopback, and for the URL that the daemon prints.
func hostPort(text string) string {
	if port, err := strconv.ParseUint(text, 10, 16); err == nil && port > 1 { // 0 and 1 could mean off and on
		return net.JoinHostPort("127.0.0.1", text)
	}
	if rest, ok := strings.CutPrefix(text, "http://"); ok {
		return strings.TrimSuffix(rest, "/")
	}
	return text
}
