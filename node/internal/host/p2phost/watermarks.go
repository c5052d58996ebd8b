package p2phost

import (
	"cmp"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"

	"github.com/p2pnode/p2pnode/node/internal/host/relayservice"
)

const (
	// connsHigh is the default of Watermarks.High. Home routers track a few hundred connections at best.
	connsHigh = 96
	// connGrace is how long a new connection is safe from being trimmed. That is long enough for a protocol that
	// uses it to tag it, so the untagged ones are the leftovers of lookups.
	connGrace = 10 * time.Second
)

// Watermarks bound a host's connections: above High, the least useful ones are closed until Low are left.
type Watermarks struct {
	Low  int // default: a third of High
	High int // default: connsHigh, or three times Low if that is more
}

// watermarks returns those of a host. A relay has one more connection for each reservation.
func watermarks(o Options) (Watermarks, error) {
	w := o.Watermarks
	w.High = cmp.Or(w.High, max(connsHigh, 3*w.Low))
	w.Low = cmp.Or(w.Low, max(1, w.High/3))
	if w.Low < 0 || w.Low > w.High {
		return w, fmt.Errorf("create libp2p host: the low watermark of %d connections is not between 1 and the high one of %d", w.Low, w.High)
	}
	if o.Relay {
		w.Low += relayservice.ReservationsMax
		w.High += relayservice.ReservationsMax
	}
	return w, nil
}

// connections sets the connection manager and the resource manager, unless an earlier option has.
func connections(o Options) libp2p.Option {
	return func(c *libp2p.Config) error {
		w, err := watermarks(o)
		if err != nil {
			return err
		}
		if c.ConnManager == nil {
			if c.ConnManager, err = connmgr.NewConnManager(w.Low, w.High, connmgr.WithGracePeriod(connGrace)); err != nil {
				return err
			}
		}
		return c.Apply(resources(max(0, w.High-connsHigh)))
	}
}
