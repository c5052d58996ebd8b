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

// Somebody at home has a file, and somebody in another home gets it.
func TestHomeToHome(t *testing.T) {
	testbed.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	binary, err := process.Build(ctx, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	b := reach.Bench{Binaries: map[string]string{reach.Ours: binary}, Dir: t.TempDir(), RTT: 40 * time.Millisecond, Up: 8e6, Down: 100e6} // so that there is time to punch a hole
	r, err := reach.Exchange{Program: reach.Ours, Adder: reach.Cone, Fetcher: reach.Cone, Relay: true, Size: 5_000_000}.Run(ctx, b)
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
