package node

import (
	"context"

	"github.com/p2pnode/p2pnode/exchange"
)

// openExchange makes the exchange; nothing runs yet.
func (n *Node) openExchange(ctx context.Context, o Options) error {
	n.holders.Finder, n.holders.connect = n.dht, n.greet
	judge, err := n.judge(ctx)
	if err != nil {
		return err
	}
	x := exchange.Options{Store: n.served(), Finder: n.holders, Links: links, Judge: judge, Ban: judge.ban, Limits: o.Limits, Logger: o.Logger}
	if o.NoSwarm {
		x.Links = nil
	}
	if n.disk != nil {
		x.Copier = n.disk
	}
	n.exchange = exchange.New(n.host, n.traceExchange(x))
	n.background("exchange", n.exchange.Run)
	return nil
}
