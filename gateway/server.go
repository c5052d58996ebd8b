package gateway

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

const (
	// addrDefault is the address that Listen uses if addr is empty.
	addrDefault = "127.0.0.1:8080"
	// portsMax is the number of ports that Listen tries.
	portsMax = 16
)

// Server returns a server for h, with the limits that a handler cannot set itself. Its Shutdown does not wait for
// the paused clients of a gateway.
func Server(h http.Handler) *http.Server {
	s := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       30 * time.Second, // nothing that is served has a request body
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		ConnContext:       withConn,
	}
	announceStop(s)
	return s
}

// Listen listens on addr, "host:port", or on the next free port, trying 16 in all. An empty host means loopback; to
// accept remote clients, name an address such as 0.0.0.0. The listener's Addr reports the port.
func Listen(addr string) (net.Listener, error) { return listen(addr, portsMax) }

// ListenFixed is like Listen, but tries only the given port.
func ListenFixed(addr string) (net.Listener, error) { return listen(addr, 1) }

func listen(addr string, ports uint64) (net.Listener, error) {
	if addr == "" {
		addr = addrDefault
	}
	host, service, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, fmt.Errorf("listen on %q: %w", addr, err)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("listen on %q: %w", addr, err)
	}
	if host == "" {
		host = "127.0.0.1"
	}

	for try := uint64(0); ; try++ {
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.FormatUint(port+try, 10)))
		if err == nil {
			return l, nil
		}
		if !errno.Is(err, errno.AddrInUse) || try+1 == ports || port+try == 1<<16-1 {
			if try == 0 {
				return nil, fmt.Errorf("listen on %q: %w", addr, err)
			}
			return nil, fmt.Errorf("listen on %q or the %d ports after it: %w", addr, try, err)
		}
	}
}
