package node

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/node/internal/host/internet"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

// openExchange makes the exchange; nothing runs yet.
func (n *Node) openExchange(ctx context.Context, o Options) error {
	judge, err := p2phost.OpenExchangeJudge(ctx, n.scores, n.state, n.log)
	if err != nil {
		return err
	}

	n.peerBlocks = n.access.Served(access.Peers{Outsider: n.border.Outsider, Provers: []access.Prover{n.holders, n.attachments}, Denies: n.denylists.Denies})
	x := n.peerBlocks.Exchange(n.assemblies.Divert(n.served()), n.screenedLinks)
	x.StoreCopies, x.Copier = n.disk != nil, n.files
	x.Finder = n.attachments.Finder(n.holders)
	x.OnFault, x.Score, x.Ban = judge.Report, judge.Score, judge.Corrupt
	x.OnSend = n.holders.Sending
	x.Limits, x.LimitLAN, x.Logger = o.Limits, o.LimitLAN, o.Logger

	// Add the delegated routers, and the parts that depend on settings.
	if err := n.openDelegated(o); err != nil {
		return err
	}
	x = n.traceExchange(x)
	x.Public = publicRouter{n, x.Finder, n.routers()}
	x.Deny = func(c cid.Cid) error { return n.denylists.CheckPath(c, "") }
	if o.HTTPRetrieval {
		x.Web = n.delegated
	}
	if n.multipath != nil {
		x.Paths = n.multipath
		x.LossyPaths = n.multipath.Lossy()
	}
	if n.neighbours != nil {
		x.Screen = n.neighbours
	}
	if o.NoSwarm {
		x.Links = nil
	}

	n.exchange = exchange.New(n.host, x)
	router := internet.Router{DHT: n.dht, Side: n.internet, IsKey: n.holders.IsKey}
	detach := n.holders.Attach(holders.Network{Host: n.host, Router: router, Exchange: n.exchange, Internet: n.internet, Paused: n.gate.Paused,
		Neighbours: n.neighbours})
	n.closers = append(n.closers, func() error { detach(); return nil })
	if n.neighbours != nil {
		n.closers = append(n.closers, n.neighbours.Attach())
	}
	n.serveEndings()
	n.background("exchange", n.exchange.Run)
	return nil
}

// screenedLinks returns the links of a block, which the exchange may fetch from a neighbour before any reader has seen them.
func (n *Node) screenedLinks(b block.Block) ([]cid.Cid, error) {
	n.neighbours.Read(b)
	return links(b)
}
