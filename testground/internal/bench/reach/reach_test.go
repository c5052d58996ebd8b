package reach_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
)

// Two homes punch a hole, even if they reach the relay by different transports.
func TestHomeToHome(t *testing.T) {
	testbed.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	binary, err := process.Build(ctx, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	b := reach.Bench{Binaries: map[string]string{reach.Ours: binary}, RTT: 40 * time.Millisecond, Up: 8e6, Down: 100e6} // so that there is time to punch a hole
	for _, fetcher := range []reach.Home{reach.Cone, reach.ConeNoUDP} {
		t.Run(string(fetcher), func(t *testing.T) { checkPunch(ctx, t, b, fetcher) })
	}
}

func checkPunch(ctx context.Context, t *testing.T, b reach.Bench, fetcher reach.Home) {
	b.Dir = t.TempDir()
	r, err := reach.Exchange{Program: reach.Ours, Adder: reach.Cone, Fetcher: fetcher, Relay: true, Size: 5_000_000}.Run(ctx, b)
	var none *netns.UnavailableError
	if errors.As(err, &none) {
		t.Logf("asserting no more than a clear refusal: %v", err)
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	log := r.Log
	r.Log = ""
	t.Logf("%+v", r)
	if r.Failure != "" || r.First == 0 || r.How != reach.Punched {
		t.Errorf("%s, %s\n%s", r.How, r.Failure, log)
	}
}
