package daemon

import (
	"errors"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/kubo"
)

// openKuboAPI serves Kubo's RPC API, if the configuration asks for it.
func (d *Daemon) openKuboAPI() error {
	c := d.config
	if c.KuboAPI == config.Off {
		return nil
	}
	credentials, err := c.KuboCredentials()
	if err != nil {
		return err
	}

	// The API controls the node, so an address that other machines can reach needs an explicit choice of
	// authentication, even if that is "none".
	l, err := kubo.Listen(c.KuboAPI)
	if err != nil {
		return settingError("choose another address with --kubo-api HOST:PORT, or stop the program that uses it", "open the Kubo RPC API: %v", err)
	}
	if c.KuboAPIAuth == "" && !kubo.IsLocal(l.Addr()) {
		return errors.Join(settingError("set --kubo-api-auth bearer:TOKEN, or --kubo-api-auth none if only trusted programs can reach the address",
			"open the Kubo RPC API on %s: other machines could call it without authentication", c.KuboAPI), l.Close())
	}

	o := kubo.ServerOptions{
		Credentials: credentials,
		Origins:     c.KuboAPIOrigins,
		Add:         c.KuboAPIAdd,
		WebRTCAddrs: c.KuboListsWebRTC(),
		Version:     version.Current().Version,
		Repo:        d.dir,
		Bootstrap:   c.Bootstrap,
		Logger:      d.log,
	}
	if d.gatewayURL != "" {
		o.Gateway = d.endpoints[0].Listener.Addr() // the gateway opens first
	}
	server, err := kubo.NewServer(d.node, l.Addr(), o)
	if err != nil {
		return errors.Join(err, l.Close())
	}

	server.Handler = logs.Refusals(d.log, "Kubo RPC API", server.Handler)
	d.addEndpoint(server, l)
	d.kuboURL = c.KuboAPI
	if l.Addr().Network() == "tcp" {
		d.kuboURL = "http://" + l.Addr().String()
	}
	return nil
}
