package lab_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/lab"
)

// roundTrip returns 0 if a does not reach b.
func roundTrip(ctx context.Context, a, b *lab.Peer) time.Duration {
	time.Sleep(2 * time.Minute) // dead connections and failed dials are forgotten
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if a.Host().Connect(ctx, b.Info()) != nil {
		return 0
	}
	return (<-ping.Ping(ctx, a.Host(), b.Info().ID)).RTT.Round(10 * time.Millisecond)
}

// TestLinks: latencies are the matrix's, and a partition holds for peers that start or restart within it.
func TestLinks(t *testing.T) {
	matrix := filepath.Join(t.TempDir(), "latency.csv")
	must.Succeed(t, os.WriteFile(matrix, []byte(",a,b\na,5,100\nb,200,5\n"), 0o666))
	for _, medium := range []string{"mem", "quic"} {
		lab.Test(t, lab.Scenario{Peers: 4, Run: func(ctx context.Context, net *lab.Network) error {
			p := net.Peers()
			want := func(ms string) {
				t.Helper()
				if got := fmt.Sprint(roundTrip(ctx, p[0], p[1]), roundTrip(ctx, p[0], p[2]), roundTrip(ctx, p[1], p[3])); got != ms {
					t.Errorf("%s: round trips are %s, want %s", medium, got, ms)
				}
			}
			net.Partition(p[1:2], p[3:])
			must.Succeed(t, net.StartHosts(ctx, nil))
			want("0s 10ms 0s")
			must.Succeed(t, p[1].Crash(), p[1].Restart(ctx))
			want("0s 10ms 0s")
			net.Heal()
			want("300ms 10ms 10ms")
			return nil
		}}, "-seed", "1", "-net", medium, "-set", "jitter=0s", "-set", "latency="+matrix)
	}
}

// TestOneWay: one direction delivers a window of data, the other nothing, and the rest follows the healing.
func TestOneWay(t *testing.T) {
	for _, medium := range []string{"mem", "cubic", "quic"} {
		lab.Test(t, lab.Scenario{Peers: 3, Run: func(ctx context.Context, net *lab.Network) error {
			const size = 1 << 20
			p := net.Peers()
			var got [2]atomic.Int64
			talk := func(i int, s network.Stream) {
				time.AfterFunc(2*time.Second, func() {
					for range size / 1024 { // a write arrives only whole
						s.Write(make([]byte, 1024))
					}
				})
				for n := int64(1); n > 0; got[i].Add(n) {
					n, _ = io.CopyN(io.Discard, s, 1024)
				}
			}
			must.Succeed(t, net.StartHosts(ctx, nil), p[0].Host().Connect(ctx, p[1].Info()))
			p[1].Host().SetStreamHandler("/talk", func(s network.Stream) { talk(1, s) })
			s, err := p[0].Host().NewStream(ctx, p[1].Info().ID, "/talk")
			must.Succeed(t, err)
			go talk(0, s)
			time.Sleep(time.Second)
			net.PartitionOneWay(p[:1], p)
			time.Sleep(5 * time.Second)
			if a, b := got[0].Load(), got[1].Load(); a == 0 || a == size || b != 0 {
				t.Errorf("%s: %d and %d bytes arrive in the partition", medium, a, b)
			}
			net.Heal()
			time.Sleep(time.Minute)
			if a, b := got[0].Load(), got[1].Load(); a != size || b != size {
				t.Errorf("%s: %d and %d bytes arrive in all", medium, a, b)
			}
			net.PartitionOneWay(p[:1], p[1:2])
			if roundTrip(ctx, p[0], p[1])+roundTrip(ctx, p[1], p[0]) != 0 || roundTrip(ctx, p[0], p[2]) == 0 {
				t.Errorf("%s: want only peers 0 and 1 apart", medium)
			}
			return nil
		}}, "-seed", "1", "-net", medium)
	}
}

// TestLives: an app runs once per start, and documents outlast all but a wipe.
func TestLives(t *testing.T) {
	lab.Test(t, lab.Scenario{Peers: 2, Run: func(ctx context.Context, net *lab.Network) error {
		p, options := net.Peers()[0], 0
		var a *app.App
		var life context.Context
		p.Configure(func(*node.Options) { options++ })
		must.Succeed(t, net.StartNodes(ctx, func(ctx context.Context, q *lab.Peer) (err error) {
			if q == p {
				life = ctx
				a, err = app.On(p.Node())
			}
			go time.Sleep(time.Minute) // past the script's end
			return err
		}))
		_, err := app.Create[map[string]int](ctx, a, "counts")
		must.Succeed(t, err)
		for i, end := range []func() error{p.Stop, p.Crash, p.Wipe} {
			before := life
			must.Succeed(t, end(), p.Restart(ctx))
			if before.Err() == nil || life.Err() != nil || len(a.Docs()) != 1-i/2 || options != i+2 {
				t.Errorf("end %d: contexts %v and %v, documents %v, %d starts", i, before.Err(), life.Err(), a.Docs(), options)
			}
		}
		late, err := net.Add(1)
		must.Succeed(t, err, net.StartNodes(ctx, nil))
		_, err = lab.Converge(ctx, append(late, p), time.Minute, func(_ context.Context, p *lab.Peer) (int, error) { return len(p.Node().Peers()), nil })
		return err
	}}, "-seed", "1")
}

// TestFailing is the process that TestFailure watches.
func TestFailing(t *testing.T) {
	if os.Getenv("LAB_FAILING") == "" {
		t.Skip("run by TestFailure")
	}
	lab.Test(t, lab.Scenario{Peers: 3, Params: []lab.Param{{Name: "way"}}, Run: func(ctx context.Context, net *lab.Network) error {
		net.Logf("drew %d", net.Rand().Uint64())
		switch net.Text("way") {
		case "fatal":
			t.Fatal("on purpose")
		case "leak":
			go func() { select {} }()
			return nil
		case "typo":
			net.Int("wya")
		}
		_, err := lab.Converge(ctx, net.Peers(), time.Minute, func(_ context.Context, p *lab.Peer) (int, error) { return p.Number(), nil })
		return err
	}})
}

// TestFailure: however a test fails, it prints flags that replay it.
func TestFailure(t *testing.T) {
	replay := regexp.MustCompile(`(?s)to replay: LAB_FLAGS='([^']* -seed \d+)' go test -count=1 -run '\^TestFailing\$' .*(drew \d+)`)
	fail := func(flags string) string {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", "^TestFailing$")
		cmd.Env = append(os.Environ(), "LAB_FAILING=1", "LAB_FLAGS="+flags)
		out, err := cmd.CombinedOutput()
		if err == nil {
			t.Errorf("%s passes", flags)
		}
		return string(out)
	}
	for way, want := range map[string]string{
		"": "after 1m0s: 2 of 3 peers differ from peer 0, which has 0; peer 1 has 1", "fatal": "on purpose", "leak": "blocked goroutines remain", "typo": "wya",
	} {
		out := fail("-set way=" + way)
		if m := replay.FindStringSubmatch(out); m == nil || !strings.Contains(out, want) || !strings.Contains(fail(m[1]), m[2]) {
			t.Errorf("%s: want %q and a replay that draws the same:\n%s", way, want, out)
		}
	}
}
