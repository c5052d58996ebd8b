package lab_test

import (
	"context"
	"math"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/lab"
)

// faults are mistakes of peer 1, with what the failure must say.
var faults = []struct {
	name, flags, want string
	do                func(ctx context.Context, p, other *lab.Peer)
}{
	{"nan", "", `ratio.*NaN.*peer 1`, func(_ context.Context, p, _ *lab.Peer) { p.Record("ratio", math.NaN()) }},
	{"loss", "", `peer 1: loss`, func(_ context.Context, p, _ *lab.Peer) { p.SetLink(lab.Link{Loss: 2}) }},
	{"rate", "", `peer 1: uplink`, func(_ context.Context, p, _ *lab.Peer) { p.SetLink(lab.Link{Up: -1}) }},
	{"jitter", "", `peer 1: jitter`, func(_ context.Context, p, _ *lab.Peer) { p.SetLink(lab.Link{Jitter: math.MaxInt64}) }},
	{"limit", "", `after 1m0s.*Limit.*peer 1`, func(ctx context.Context, _, _ *lab.Peer) { <-ctx.Done() }},
	{"overdue", "", `after 1m0s.*Limit.*peer 1`, func(context.Context, *lab.Peer, *lab.Peer) { select {} }},
	{"leak", "", `leak.*peer 1(?s:.*)fault_test.go`, func(context.Context, *lab.Peer, *lab.Peer) { go func() { select {} }() }},
	{"panic", "", `panic: oops.*peer 1(?s:.*)fault_test.go`, func(context.Context, *lab.Peer, *lab.Peer) { panic("oops") }},
	{"handler", "", `panic: oops.*peer 1`, func(ctx context.Context, p, other *lab.Peer) {
		p.Host().SetStreamHandler("/oops", func(network.Stream) { panic("oops") })
		other.Host().Connect(ctx, p.Info())
		if s, err := other.Host().NewStream(ctx, p.Info().ID, "/oops"); err == nil {
			s.Read(make([]byte, 1))
		}
	}},
	{"go", "", `panic: oops.*peer 1`, func(_ context.Context, p, _ *lab.Peer) { p.Go(func() { panic("oops") }) }},
	{"bare", "-isolate", `panic: oops.*peer 1`, func(context.Context, *lab.Peer, *lab.Peer) { go panic("oops") }},
	{"mutex", "-stall 3s", `stands still.*mutex.*peer 1(?s:.*)fault_test.go`, func(context.Context, *lab.Peer, *lab.Peer) {
		var mu sync.Mutex
		mu.Lock()
		time.AfterFunc(time.Second, mu.Unlock)
		mu.Lock()
	}},
	{"spin", "-stall 1s", `stands still.*peer 1`, func(ctx context.Context, _, _ *lab.Peer) {
		for ctx.Err() == nil {
		}
	}},
	{"none", "", `--- PASS: TestFaulty/none`, func(context.Context, *lab.Peer, *lab.Peer) {}},
}

// TestFaulty is the process that TestFaults watches.
func TestFaulty(t *testing.T) {
	if os.Getenv("LAB_FAILING") == "" {
		t.Skip("run by TestFaults")
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			lab.Test(t, lab.Scenario{Peers: 2, Limit: time.Minute, Run: func(ctx context.Context, net *lab.Network) error {
				must.Succeed(t, net.StartHosts(ctx, nil))
				return lab.Each(ctx, net.Peers()[1:], func(ctx context.Context, p *lab.Peer) error {
					f.do(ctx, p, net.Peers()[0])
					return nil
				})
			}}, strings.Fields(f.flags)...)
		})
	}
}

// TestFaults: each fault fails its own test with its cause and peer, and the next test runs.
func TestFaults(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=5m", "-test.run", "^TestFaulty$")
	cmd.Env = append(os.Environ(), "LAB_FAILING=1", "LAB_FLAGS=-seed 1")
	out, _ := cmd.CombinedOutput()
	for _, f := range faults {
		_, said, _ := strings.Cut(string(out), "\n=== RUN   TestFaulty/"+f.name)
		said, _, _ = strings.Cut(said, "\n=== RUN")
		failed := strings.Contains(string(out), "--- FAIL: TestFaulty/"+f.name)
		if failed == (f.name == "none") || !regexp.MustCompile(f.want).MatchString(said) {
			t.Errorf("%s: failed %v, want %s:%s", f.name, failed, f.want, said)
		}
	}
}
