package config

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/kubo"
)

const (
	// noAuth is the KuboAPIAuth that waives authentication beyond loopback.
	noAuth = "none"
	// credentialsSizeMax bounds a file of credentials, in bytes.
	credentialsSizeMax = 64 << 10
)

func checkKuboAPI(text string) (string, error) {
	if path, ok := strings.CutPrefix(text, "unix:"); ok && path != "" {
		return checkPath(text)
	}
	addr, err := checkListen(text)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port, unix:PATH or off", text)
	}
	return addr, nil
}

// checkKuboAuth does not quote the text, which is a secret.
func checkKuboAuth(text string) (string, error) {
	path, hasPrefix := strings.CutPrefix(text, "file:")
	namesFile := hasPrefix && path != ""
	if namesFile || text == "" || text == noAuth {
		return checkPath(text)
	}
	if checkCredential(text) != nil {
		return "", errors.New("use bearer:TOKEN, basic:USER:PASSWORD, file:PATH or none")
	}
	return text, nil
}

func checkKuboAdd(text string) (string, error) {
	return text, kubo.ServerOptions{Add: []string{text}}.Check()
}

func checkCredential(text string) error {
	return kubo.ServerOptions{Credentials: []string{text}}.Check()
}

// checkOrigin returns an origin as browsers send it.
func checkOrigin(text string) (string, error) {
	if text == "*" {
		return text, nil
	}
	u, err := url.Parse(strings.ToLower(text))
	if err != nil || u.Scheme == "" || u.Host == "" || (u.Path != "" && u.Path != "/") || strings.Contains(u.Host, "*") {
		return "", fmt.Errorf("%q is not an origin such as https://app.example.org, or *", text)
	}
	return u.Scheme + "://" + u.Host, nil
}

// KuboCredentials returns the credentials that KuboAPIAuth gives or names. A file must hold at least one.
func (c *Config) KuboCredentials() (list []string, _ error) {
	if c.KuboAPIAuth == "" || c.KuboAPIAuth == noAuth {
		return nil, nil
	}
	const hint = "write one bearer:TOKEN or basic:USER:PASSWORD on each line of the file"
	text := c.KuboAPIAuth
	if path, ok := strings.CutPrefix(text, "file:"); ok {
		data, err := readCredentials(path)
		if err != nil {
			return nil, invalid(hint, "read kubo_api_auth: %v", err)
		}
		text = string(data)
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if err := checkCredential(line); err != nil {
			return nil, invalid(hint, "read kubo_api_auth: line %d: %v", i+1, err)
		}
		list = append(list, line)
	}
	if len(list) == 0 {
		return nil, invalid(hint, "read kubo_api_auth: the file has no credential")
	}
	return list, nil
}

// readCredentials refuses a pipe or a device, which might never end.
func readCredentials(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > credentialsSizeMax) {
		return nil, fmt.Errorf("%s is not a file of at most %d bytes", path, credentialsSizeMax)
	}
	return readText(path)
}

// KuboListsWebRTC reports whether Kubo's RPC API lists WebRTC-direct addresses. An operator who has named such a
// listener expects to see it, unless kubo_api_webrtc says otherwise.
func (c *Config) KuboListsWebRTC() bool {
	if c.IsSet("kubo_api_webrtc") {
		return c.KuboAPIWebRTC
	}
	return slices.ContainsFunc(c.Listen, func(addr string) bool { return strings.Contains(addr, "/webrtc-direct") })
}
