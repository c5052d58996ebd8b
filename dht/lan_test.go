package dht_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p-kad-dht/dual"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
)

// privateHost opens a host with a private address.
func (l *lab) privateHost() host.Host {
	l.hosts++
	return l.hostAt(netip.AddrFrom4([4]byte{10, 0, 0, byte(l.hosts)}), nil)
}

// kubo runs the pair of DHTs that Kubo runs, on a private address, and returns how to stop it.
func (l *lab) kubo(join ...peer.AddrInfo) (*dual.DHT, peer.AddrInfo, func()) {
	h := l.privateHost()
	d, err := dual.New(h, dual.DHTOption(kad.Mode(kad.ModeAuto)))
	for _, p := range join {
		err = errors.Join(err, h.Connect(l.t.Context(), p))
	}
	if err != nil {
		l.t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	return d, peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}, func() { d.Close(); h.Close() }
}

func TestPrivateSwarmOfKubo(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		ctx := t.Context()
		hub, hubInfo, stopHub := l.kubo()
		defer stopHub()
		holder, holderInfo, stopHolder := l.kubo(hubInfo)
		defer stopHolder()
		theirs, offline, online, withdrawn := cidOf(t, "theirs"), cidOf(t, "offline"), cidOf(t, "online"), cidOf(t, "withdrawn")
		store := newStore()
		if err := errors.Join(holder.Provide(ctx, theirs, true), dht.NewPromises(store).Provide(ctx, offline)); err != nil {
			t.Fatal(err)
		}
		o := dht.Options{Network: dht.NetworkPublic, Store: store, Bootstrap: []peer.AddrInfo{}}
		alone := l.run(l.privateHost(), o)
		time.Sleep(time.Second)
		if err := alone.Provide(ctx, withdrawn); err != nil {
			t.Fatal(err)
		}
		alone.stop()
		if err := dht.NewPromises(store).Unprovide(ctx, withdrawn); err != nil {
			t.Fatal(err)
		}

		o.Bootstrap = []peer.AddrInfo{hubInfo}
		n := l.run(l.privateHost(), o)
		time.Sleep(time.Millisecond) // it runs, and is not connected yet
		if !n.finds(t, theirs, holderInfo.ID) {
			t.Error("Kubo's content is not found")
		}
		if err := n.Provide(ctx, online); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for c, want := range map[cid.Cid]int{offline: 1, online: 1, withdrawn: 0} {
			if got, err := hub.LAN.ProviderStore().GetProviders(ctx, c.Hash()); err != nil || len(got) != want {
				t.Errorf("Kubo knows %d providers of %s, want %d: %v", len(got), c, want, err)
			}
		}
		if s := n.Stats(); s.TableSize != 2 || s.Provided != 2 || s.Pending != 0 || s.Network != "ipfs" {
			t.Errorf("stats: %+v", s)
		}
		_, lateInfo, stopLate := l.kubo(hubInfo)
		defer stopLate()
		_ = n.host.Network().ClosePeer(lateInfo.ID)
		if p, err := n.FindPeer(ctx, lateInfo.ID); err != nil || len(p.Addrs) == 0 {
			t.Errorf("find peer: %v, %v", p, err)
		}
		if _, err := n.GetValue(ctx, "/pk/"+string(hubInfo.ID)); !errors.Is(err, dht.ErrNotFound) {
			t.Errorf("a value that nobody has: %v", err)
		}
	})
}
