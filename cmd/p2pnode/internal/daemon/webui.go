package daemon

import (
	"crypto/rand"
	"net"
	"net/http"
	"path/filepath"
	"sync"

	"github.com/adrg/xdg"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/ui"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/node"
)

// page is the daemon's web page. Its server starts at the first request for an address.
type page struct {
	node    *node.Node
	options control.Options
	listen  []string // the node's setting
	clients *connlimit.Budget

	mu      sync.Mutex // guards the following
	server  *http.Server
	handler *ui.Page
	url     string
}

// open returns an address that opens the page once.
func (p *page) open() (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server != nil {
		return p.url + p.handler.Link(), nil
	}
	o := p.options
	o.Token = rand.Text()
	inbox := filepath.Join(xdg.UserDirs.Download, "p2pnode")
	h, err := ui.New(p.node, control.New(p.node, o), ui.Options{Token: o.Token, Repo: o.Status.Repo, Inbox: inbox, Listen: p.listen, Clients: p.clients})
	if err != nil {
		return "", err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	p.server = control.Server(h)
	p.handler = h
	p.url = "http://" + l.Addr().String()
	go p.server.Serve(p.clients.Limit(p.server, l)) // until close
	return p.url + p.handler.Link(), nil
}

func (p *page) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server == nil {
		return nil
	}
	defer p.handler.Close()
	return p.server.Close()
}
