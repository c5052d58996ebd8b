package board

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/testground/lab"
)

func TestBoardConverges(t *testing.T) {
	lab.Test(t, lab.Scenario{Peers: 200, Run: func(ctx context.Context, net *lab.Network) error {
		peers := net.Peers()
		apps, docs := make([]*app.App, len(peers)), make([]*app.Doc[Board], len(peers))
		must(t, net.StartNodes(ctx, func(ctx context.Context, p *lab.Peer) (err error) { // at each restart too
			i := p.Number()
			if apps[i], err = app.On(p.Node()); err == nil && docs[i] != nil {
				docs[i], err = app.Load[Board](ctx, apps[i], "board")
			}
			return err
		}))
		owner, err := app.Create[Board](ctx, apps[0], "board")
		must(t, err)
		tickets := make([]string, len(peers))
		for i := 1; i < len(peers); i++ {
			tickets[i], err = owner.InviteCard(ctx, apps[i].Card(), app.Write)
			must(t, err)
		}
		docs[0] = owner
		must(t, lab.Each(ctx, peers[1:], func(ctx context.Context, p *lab.Peer) (err error) {
			time.Sleep(time.Duration(p.Number()) * 100 * time.Millisecond)
			docs[p.Number()], err = app.Join[Board](ctx, apps[p.Number()], tickets[p.Number()], "board")
			return err
		}))
		net.Logf("all have joined")

		net.Partition(peers[:len(peers)/2])
		for i := 0; i < len(peers); i += 5 {
			_, err := docs[i].Update(ctx, func(b *Board) error { return b.Add(peers[i].String()) })
			must(t, err)
			if i%10 == 0 {
				must(t, peers[i].Crash())
			}
		}
		time.Sleep(time.Minute)
		net.Heal()
		for i := 0; i < len(peers); i += 10 {
			must(t, peers[i].Restart(ctx))
		}
		net.Logf("healed")

		board, err := lab.Converge(ctx, peers, 5*time.Minute, func(ctx context.Context, p *lab.Peer) (string, error) {
			s, err := docs[p.Number()].Read(ctx)
			return s.Value.String(), err
		})
		must(t, err)
		net.Logf("converged")
		for i := 0; i < len(peers); i += 5 {
			if !strings.Contains(board, strconv.Quote(peers[i].String())) {
				t.Errorf("the card of %s is lost", peers[i])
			}
		}
		return nil
	}})
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
