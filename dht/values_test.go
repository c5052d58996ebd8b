package dht_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/p2pnode/p2pnode/dht"
)

func TestOwnValuesAreServed(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		owner := l.start(nil, dht.Options{})
		join := func() *labNode {
			defer time.Sleep(5 * time.Second)
			return l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{owner.info()}})
		}
		other := join()
		value := publishKey(t, owner)
		other.stop()
		got, err := join().GetValue(t.Context(), routing.KeyForPublicKey(owner.host.ID()))
		if !bytes.Equal(got, value) {
			t.Errorf("the owner's own copy is not found: %v", err)
		}
	})
}
