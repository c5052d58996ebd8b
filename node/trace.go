package node

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/tracing"
)

// openTracer leaves n.tracer nil if tracing is off.
func (n *Node) openTracer(o Options) (err error) {
	n.tracer, err = tracing.New(tracing.Options{
		Provider: o.TracerProvider,
		Peers:    o.TracePeers,
		Secret: func(c cid.Cid) bool {
			_, unlisted := n.holders.Unlisted(c)
			return unlisted
		},
	})
	return err
}

// traceExchange returns o with searches and served blocks traced.
func (n *Node) traceExchange(o exchange.Options) exchange.Options {
	if n.tracer != nil {
		o.Finder, o.OnSend = n.tracer.Finder(o.Finder), observeBoth(o.OnSend, n.tracer.Sending)
		stop := n.tracer.Connect(n.host)
		n.closers = append(n.closers, func() error { stop(); return nil })
	}
	return o
}

// observeBoth returns an observer that calls two others.
func observeBoth(first, second exchange.SendObserver) exchange.SendObserver {
	return func(to peer.ID, c cid.Cid, size int) func() {
		ends := []func(){first(to, c, size), second(to, c, size)}
		return func() {
			for _, end := range ends {
				if end != nil {
					end()
				}
			}
		}
	}
}
