package lab_test

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/lab"
)

// withEcho runs a script in a small network whose first peer advertises an echo, also after a restart.
func withEcho(t *testing.T, script func(ctx context.Context, network *lab.Network, server, client *lab.Peer)) {
	lab.Test(t, lab.Scenario{Peers: 6, Limit: 100 * time.Hour, Run: func(ctx context.Context, network *lab.Network) error {
		server, client := network.Peers()[0], network.Peers()[1]
		must.Succeed(t, network.StartNodes(ctx, func(_ context.Context, p *lab.Peer) error {
			if p == server {
				must.Get(p.Node().Advertise("echo"))
				l := must.Get(p.Node().Listen("echo"))
				p.Go(func() { serveEcho(l) })
			}
			return nil
		}))
		script(ctx, network, server, client)
		return nil
	}}, "-seed", "1")
}

func serveEcho(l net.Listener) {
	for c, err := l.Accept(); err == nil; c, err = l.Accept() {
		go func() {
			defer c.Close()
			_, _ = io.Copy(c, c) // the client sees a failure
		}()
	}
}

func dialEcho(ctx context.Context, client, server *lab.Peer) net.Conn {
	return must.Get(client.Node().Dial(ctx, server.Info().ID.String(), "echo"))
}

// echo sends size bytes, and reads them again.
func echo(c net.Conn, size int) error {
	go c.Write(make([]byte, size))
	_, err := io.ReadFull(c, make([]byte, size))
	return err
}

func TestConnOutlastsSilenceButNotItsPeer(t *testing.T) {
	withEcho(t, func(ctx context.Context, _ *lab.Network, server, client *lab.Peer) {
		c := dialEcho(ctx, client, server)
		defer c.Close()
		time.Sleep(time.Hour)
		must.Succeed(t, echo(c, 1))

		must.Succeed(t, server.Crash())
		must.Succeed(t, c.SetReadDeadline(time.Now().Add(2*time.Minute)))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, node.ErrReset) {
			t.Errorf("the read has ended with %v", err)
		}
	})
}

func TestDialReachesAPeerThatHasCrashedAndReturned(t *testing.T) {
	withEcho(t, func(ctx context.Context, _ *lab.Network, server, client *lab.Peer) {
		dialEcho(ctx, client, server).Close()
		must.Succeed(t, server.Crash())
		must.Succeed(t, server.Restart(ctx))

		began := time.Now()
		c := dialEcho(ctx, client, server)
		defer c.Close()
		must.Succeed(t, echo(c, 1))
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("that took %v", took)
		}
	})
}

func TestCloseDoesNotWaitForASilentPeer(t *testing.T) {
	withEcho(t, func(ctx context.Context, network *lab.Network, server, client *lab.Peer) {
		c := dialEcho(ctx, client, server)
		network.Partition([]*lab.Peer{server})
		go c.Write(make([]byte, 16<<20))
		time.Sleep(time.Second)

		began := time.Now()
		must.Succeed(t, c.Close())
		must.Succeed(t, client.Stop())
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("that took %v", took)
		}
	})
}

func TestConnsKeepToTheLimits(t *testing.T) {
	const rate = 100_000 // bytes/s
	for _, limits := range []node.Limits{{UpBytesPerSec: rate}, {DownBytesPerSec: rate}} {
		withEcho(t, func(ctx context.Context, _ *lab.Network, server, client *lab.Peer) {
			must.Succeed(t, client.Node().SetLimits(limits))
			c := dialEcho(ctx, client, server)
			defer c.Close()

			began := time.Now()
			must.Succeed(t, echo(c, 10*rate))
			if took := time.Since(began); took < 9*time.Second || took > 11*time.Second {
				t.Errorf("%+v: ten seconds' bytes took %v", limits, took)
			}
		})
	}
}

func TestAdvertisementOutlivesItsFirstRecords(t *testing.T) {
	testbed.Long(t)
	withEcho(t, func(ctx context.Context, network *lab.Network, server, _ *lab.Peer) {
		time.Sleep(50 * time.Hour)
		late := must.Get(network.Add(1))[0]
		must.Succeed(t, network.StartNodes(ctx, nil))
		for p, err := range late.Node().Find(ctx, "echo") {
			if p == server.Info().ID && err == nil {
				return
			}
		}
		t.Error("a newcomer does not find the service")
	})
}
