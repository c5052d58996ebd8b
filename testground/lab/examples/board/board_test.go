package board

import (
	"context"
	"errors"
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
		docs[0] = owner
		must(t, lab.Each(ctx, peers[1:], func(ctx context.Context, p *lab.Peer) error {
			time.Sleep(time.Duration(p.Number()) * time.Second)
			ticket, err := owner.Invite(ctx, app.Write)
			if err == nil {
				docs[p.Number()], err = app.Join[Board](ctx, apps[p.Number()], ticket, "board")
			}
			return err
		}))

		net.Partition(peers[:len(peers)/2])
		must(t, lab.Each(ctx, peers, func(ctx context.Context, p *lab.Peer) error {
			_, err := docs[p.Number()].Update(ctx, func(b *Board) error { return b.Add(p.String()) })
			if p.Number()%10 == 0 {
				return errors.Join(err, p.Crash())
			}
			return err
		}))
		time.Sleep(time.Minute)
		net.Heal()
		for i := 0; i < len(peers); i += 10 {
			must(t, peers[i].Restart(ctx))
		}

		_, err = lab.Converge(ctx, peers, 5*time.Minute, func(ctx context.Context, p *lab.Peer) (string, error) {
			s, err := docs[p.Number()].Read(ctx)
			if err == nil && s.Value.Items.Len() != len(peers) {
				err = errors.New("cards are missing")
			}
			return s.Value.String(), err
		})
		return err
	}})
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
