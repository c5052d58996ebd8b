package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/lan"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/node"
)

// localLinkPort, or the next free port, serves the links for the local network.
const localLinkPort = 4181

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
	d.addEndpoint(lan.Server(adapter.Of(d.node).HostLinks(c.WebURL, c.WebSenders(), rate)), l)
	d.webURL = "http://" + l.Addr().String()
	return nil
}

// localLinks serves the web links for the local network. It listens only while there is one.
type localLinks struct {
	node    *node.Node
	listen  []string // the node's setting
	clients *connlimit.Budget
	log     *slog.Logger

	mu       sync.Mutex // guards the following fields
	server   *http.Server
	listener lan.Listener
}

// resume serves the links of earlier runs. A failure is only logged, since the daemon is useful without them.
func (l *localLinks) resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if port := adapter.Of(l.node).LocalLinkPort(); port != 0 {
		if err := l.open(port); err != nil || l.listener.Port() != port {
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
	path, err := adapter.Of(l.node).AddLocalLink(ctx, ticket, l.listener.Port())
	return l.listener.URLs(path)[0], err
}

// origins returns the origins at which the links are served now.
func (l *localLinks) origins() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.server == nil {
		return nil
	}
	return l.listener.URLs("")
}

// open starts the server, which closes itself within about a second after the last link has ended. The caller holds mu.
func (l *localLinks) open(port int) error {
	listener, err := lan.Listen(l.listen, port)
	if err != nil {
		return err
	}
	server := lan.Server(adapter.Of(l.node).LocalLinks())
	l.server = server
	l.listener = listener
	go server.Serve(l.clients.Limit(server, listener)) // until closeIf
	go func() {
		for !l.closeIf(func() bool { return adapter.Of(l.node).LocalLinkPort() == 0 }) {
			time.Sleep(time.Second)
		}
	}()
	return nil
}

// closeIf closes the server if done returns true, and reports whether the server is closed.
func (l *localLinks) closeIf(done func() bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.server != nil && done() {
		_ = l.server.Close() // its downloads can resume
		l.server = nil
	}
	return l.server == nil
}
