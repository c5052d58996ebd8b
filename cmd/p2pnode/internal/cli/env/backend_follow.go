package env

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// OpenApart opens a node with the user's settings in a separate repo, so that a long-running command does not lock the
// user's. The node joins the ticket's network. With the zero Ticket it joins the user's network, and bootstraps from
// the daemon if one runs.
func (a *Env) OpenApart(ctx context.Context, repo string, t ticket.Ticket) (*Backend, error) {
	return a.OpenCache(ctx, repo, t, 0)
}

// OpenCache is OpenApart for a repo that evicts blocks beyond storageMax bytes. 0 is no limit.
func (a *Env) OpenCache(ctx context.Context, repo string, t ticket.Ticket, storageMax int64) (*Backend, error) {
	dir, err := a.Repo()
	if err != nil {
		return nil, err
	}

	if !t.Root.Defined() {
		c, err := config.Load(dir)
		if err != nil {
			return nil, err
		}
		t.Network, t.Private = c.Network, c.PSKFile != ""
		a.enterByDaemon(ctx, &t)
	}

	o, err := a.optionsFor(dir, t)
	if err != nil {
		return nil, err
	}
	o.Announce, o.StorageMax = nil, storageMax // the settings describe the user's node
	defer download.RemoveExpired()             // deferred, so that this repo is locked by then and stays
	return openOnline(ctx, temporary(o, repo, t))
}

// enterByDaemon gives t the network and the addresses of the daemon, if one runs.
func (a *Env) enterByDaemon(ctx context.Context, t *ticket.Ticket) {
	c, err := a.Daemon(ctx)
	if err != nil {
		return
	}
	defer c.Close()
	status, _ := c.Status(ctx)
	for _, addr := range status.Addrs {
		if p, err := peer.AddrInfoFromString(addr); err == nil {
			t.Network = status.Network
			t.Peer.ID = p.ID
			t.Peer.Addrs = append(t.Peer.Addrs, p.Addrs...)
		}
	}
}
