package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/net/netutil"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// localLinkPort, or the next free port, serves the links for the local network.
	localLinkPort = 4181
	// linkConnsMax bounds the connections of a server of links, and linkIdleMax frees those that browsers keep open.
	linkConnsMax = 256
	linkIdleMax  = 10 * time.Second
)

func linkEndpoint(h http.Handler, l net.Listener) Endpoint {
	server := gateway.Server(h)
	server.IdleTimeout = linkIdleMax
	return Endpoint{server, netutil.LimitListener(l, linkConnsMax)}
}

// openWebHost serves the web links of other peers, if the configuration asks for it.
func (d *Daemon) openWebHost() error {
	c := d.config
	if c.Web == config.Off {
		return nil
	}
	if c.WebURL == "" || len(c.WebFor) == 0 {
		return settingError("set web_url to the address that browsers use, and web_for to the senders' peer IDs", "host web links: web needs web_url and web_for")
	}
	l, err := gateway.ListenFixed(c.Web)
	if err != nil {
		return settingError("choose another address with --web HOST:PORT, or stop the program that uses it", "host web links: %v", err)
	}
	rate, _ := config.ParseLimit(c.WebRate) // checked when set
	d.endpoints = append(d.endpoints, linkEndpoint(adapter.Of(d.node).HostLinks(c.WebURL, c.WebSenders(), rate), l))
	d.webURL = "http://" + l.Addr().String()
	return nil
}

// localLinks serves the web links for the local network. It listens only while there is one.
type localLinks struct {
	node   *node.Node
	listen []string // the node's setting
	log    *slog.Logger

	mu     sync.Mutex // guards the following fields
	server *http.Server
	port   int
}

// resume serves the links of earlier runs. The daemon is of use without them.
func (l *localLinks) resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if port := adapter.Of(l.node).LocalLinkPort(); port != 0 {
		if err := l.open(port); err != nil || l.port != port {
			l.log.Warn("cannot serve earlier web links on their port; free it and restart", "port", port, "err", err)
		}
	}
}

// add returns the link of a ticket.
func (l *localLinks) add(ctx context.Context, ticket string) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.server == nil {
		if err := l.open(localLinkPort); err != nil {
			return "", fmt.Errorf("make web link: %w", err)
		}
	}
	path, err := adapter.Of(l.node).AddLocalLink(ctx, ticket, l.port)
	return "http://" + net.JoinHostPort(localIP(l.node.Addrs()), strconv.Itoa(l.port)) + path, err
}

// open listens on all interfaces only if the node does. It is called with mu held.
func (l *localLinks) open(port int) error {
	ip := "0.0.0.0"
	if len(l.listen) > 0 && !slices.ContainsFunc(l.listen, func(a string) bool { return manet.IsIPUnspecified(ma.StringCast(a)) }) {
		ip = localIP(l.node.Addrs())
	}
	listener, err := gateway.Listen(net.JoinHostPort(ip, strconv.Itoa(port)))
	if err != nil {
		return err
	}
	e := linkEndpoint(adapter.Of(l.node).LocalLinks(), privateListener{listener})
	l.server, l.port = e.Server, listener.Addr().(*net.TCPAddr).Port
	go e.Server.Serve(e.Listener) // until closeIf
	go func() {
		for !l.closeIf(func() bool { return adapter.Of(l.node).LocalLinkPort() == 0 }) {
			time.Sleep(time.Second)
		}
	}()
	return nil
}

// closeIf reports whether the server is closed.
func (l *localLinks) closeIf(done func() bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.server != nil && done() {
		_ = l.server.Close() // its downloads can resume
		l.server = nil
	}
	return l.server == nil
}

// localIP returns the private address that a ticket would name first, with IPv4 before IPv6; or else loopback.
func localIP(addrs []string) string {
	var private []ma.Multiaddr
	for _, text := range slices.Sorted(slices.Values(addrs)) {
		if a, _ := peer.SplitAddr(ma.StringCast(text)); manet.IsPrivateAddr(a) && !maddr.IsRelayed(a) {
			private = append(private, a)
		}
	}
	for _, a := range ticket.Choose(private, ticket.Preference{Default: ticket.DefaultIPs()}) {
		if ip, err := manet.ToIP(a); err == nil {
			return ip.String()
		}
	}
	return "127.0.0.1"
}

// privateListener drops clients with public addresses.
type privateListener struct{ net.Listener }

func (l privateListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if from, err := manet.FromNetAddr(c.RemoteAddr()); err == nil && manet.IsPrivateAddr(from) {
			return c, nil
		}
		_ = c.Close()
	}
}
