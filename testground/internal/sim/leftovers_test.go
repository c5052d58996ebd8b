package sim_test

import (
	"context"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A node that crashes while it fetches, and is back before others have noticed, gets from them what the
// process before had asked for. Nobody is to blame, and once they have been disconnected it ends.
func TestLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, network := t.Context(), sim.New(sim.Config{Seed: 1})
		defer func() {
			if err := network.Close(); err != nil {
				t.Error(err)
			}
		}()
		var peers [2]*sim.Peer
		for i := range peers {
			var err error
			if peers[i], err = network.Add(sim.PeerOptions{Line: fabric.Line{Up: 10e6, Down: 10e6}, NoSwarm: true}); err != nil {
				t.Fatal(err)
			}
			if err := peers[i].Start(ctx); err != nil {
				t.Fatal(err)
			}
		}
		has, wants := peers[0], peers[1]
		root, err := has.Node().Add(ctx, io.LimitReader(rand.NewChaCha8([32]byte{1}), 32<<20), node.AddOptions{})
		if err != nil {
			t.Fatal(err)
		}
		fetch := func(ctx context.Context) error {
			if err := wants.Connect(ctx, has); err != nil {
				return err
			}
			_, err := wants.Node().Pin(ctx, unixfs.Path{Root: root.Cid}, "", nil)
			return err
		}
		fetching, end := context.WithCancel(ctx)
		ended := make(chan error)
		go func() { ended <- fetch(fetching) }()
		time.Sleep(10 * time.Second)
		if err := wants.Crash(false); err != nil {
			t.Fatal(err)
		}
		end()
		if err := <-ended; err == nil {
			t.Fatal("it has fetched all before it crashed")
		}
		time.Sleep(time.Second) // so that its new connection is not taken for the old one
		if err := wants.Start(ctx); err != nil {
			t.Fatal(err)
		}
		if err := wants.Connect(ctx, has); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // in which it wants nothing
		if junk := wants.Node().Stats().Exchange.JunkBytes; junk == 0 {
			t.Error("nothing was left")
		}
		if got := wants.Node().PeerScore(has.ID()); got.Score < 0 {
			t.Errorf("who has sent it has %+v", got)
		}
		if err := fetch(ctx); err != nil {
			t.Errorf("fetch again: %v", err)
		}
	})
}
