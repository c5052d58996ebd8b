package publicnet

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// A server's name is its IP address followed by one of these zones.
const (
	liveZone = ".live.example.org"
	deadZone = ".dead.example.org"
)

const (
	dnsTime    = 50 * time.Millisecond
	dnsTimeout = 10 * time.Second // glibc's two attempts
)

// dns resolves the servers' names. It implements madns.BasicResolver.
type dns struct{}

func (dns) LookupIPAddr(ctx context.Context, name string) ([]net.IPAddr, error) {
	if ip, live := strings.CutSuffix(name, liveZone); live && backoff.Sleep(ctx, dnsTime) {
		return []net.IPAddr{{IP: net.ParseIP(ip)}}, nil
	}
	backoff.Sleep(ctx, dnsTimeout)
	return nil, &net.DNSError{Name: name, Err: "i/o timeout", IsTimeout: true}
}

func (dns) LookupTXT(_ context.Context, name string) ([]string, error) {
	return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
}
