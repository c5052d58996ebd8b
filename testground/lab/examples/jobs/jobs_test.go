package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/lab"
)

// rounds is how often each client submits a job. After each round, a fifth of the workers is replaced by those that were away.
const rounds = 5

// A town is the peers of a run: a quarter are workers, and every second one of each kind is behind NAT.
type town struct {
	workers, clients []*lab.Peer
	byHomes, heard   atomic.Int64 // the jobs that workers behind NAT have done, and that the first client has heard of
}

func TestEveryJobIsAnswered(t *testing.T) {
	lab.Test(t, lab.Scenario{Peers: 100, Params: lab.InternetParams(), Run: func(ctx context.Context, net *lab.Network) error {
		internet, err := net.OpenInternet()
		if err != nil {
			return err
		}
		peers := net.Peers()
		x := &town{workers: peers[:len(peers)/4], clients: peers[len(peers)/4:]}
		for _, p := range peers {
			internet.Join(p, lab.Place{Home: isHome(p)})
			p.Configure(func(o *node.Options) { o.Network = "ipfs" })
		}
		if err := net.StartNodes(ctx, x.start); err != nil {
			return err
		}
		time.Sleep(time.Minute)

		var away []*lab.Peer
		for round := range rounds {
			back := away
			away = x.leavers(round)
			if err := x.play(ctx, net, away, back); err != nil {
				return fmt.Errorf("round %d: %w", round, err)
			}
		}

		net.Logf("%d jobs are answered, %d from behind NAT; the topic has told of %d", rounds*len(x.clients), x.byHomes.Load(), x.heard.Load())
		if x.byHomes.Load() == 0 || x.heard.Load() == 0 {
			t.Error("workers behind NAT have had no job, or the topic was silent")
		}
		return nil
	}})
}

func isHome(p *lab.Peer) bool { return p.Number()%2 == 1 }

// start runs the service on a peer.
func (x *town) start(ctx context.Context, p *lab.Peer) error {
	n := p.Node()
	if p == x.clients[0] {
		p.Go(func() { _ = watch(ctx, n, x) }) // each ends with its node
	}
	if p.Number() < len(x.workers) {
		do := func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Second)
			shout(w, r)
			if isHome(p) {
				x.byHomes.Add(1)
			}
		}
		p.Go(func() { _ = work(n, do) })
	}
	return nil
}

// Write counts the lines of watch.
func (x *town) Write(line []byte) (int, error) {
	x.heard.Add(1)
	return len(line), nil
}

func (x *town) leavers(round int) (list []*lab.Peer) {
	for i := round; i < len(x.workers); i += rounds {
		list = append(list, x.workers[i])
	}
	return list
}

// play has each client submit a job within half a minute. In the middle of that, some workers crash and others come back.
func (x *town) play(ctx context.Context, net *lab.Network, crashing, back []*lab.Peer) error {
	var jobErr error
	var jobs sync.WaitGroup
	jobs.Go(func() {
		jobErr = lab.Each(ctx, x.clients, func(ctx context.Context, p *lab.Peer) error {
			time.Sleep(time.Duration(p.Rand().Int64N(int64(30 * time.Second))))
			began := time.Now()
			var answer strings.Builder
			if err := ask(ctx, p.Node(), p.String(), &answer); err != nil {
				return err
			}
			net.Record("job_time_s", time.Since(began).Seconds())
			if want := strings.ToUpper(p.String()) + "\n"; answer.String() != want {
				return fmt.Errorf("the answer is %q, want %q", answer.String(), want)
			}
			return nil
		})
	})

	time.Sleep(15 * time.Second)
	crashErr := lab.Each(ctx, crashing, func(_ context.Context, p *lab.Peer) error { return p.Crash() })
	restartErr := lab.Each(ctx, back, func(ctx context.Context, p *lab.Peer) error { return p.Restart(ctx) })
	jobs.Wait()
	return errors.Join(jobErr, crashErr, restartErr)
}
