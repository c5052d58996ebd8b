package conntrim

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// HoldWatermark lets the connection manager trim the peers of the DHT's table while a host has more than high
// connections, until ctx ends. Their protection would otherwise defeat any watermark below their number.
func HoldWatermark(ctx context.Context, h host.Host, high int) {
	for range notify.Each(ctx, time.Tick(spareEvery)) {
		conns := h.Network().Conns()
		if len(conns) <= high {
			continue
		}
		for _, c := range conns {
			h.ConnManager().Unprotect(c.RemotePeer(), tableTag)
		}
	}
}
