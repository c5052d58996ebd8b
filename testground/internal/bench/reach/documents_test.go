package reach

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// Two members of a document, between whom only a relay leads, find each other after a restart.
func TestMembersMeetByRelay(t *testing.T) {
	testbed.Long(t)
	binary, err := process.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	b := Bench{Binaries: map[string]string{Ours: binary}, Dir: t.TempDir(), RTT: 40 * time.Millisecond, Up: 20e6, Down: 100e6}
	s, err := b.settle(ctx, cast{Ours, true, []Home{Symmetric, Symmetric}, []string{Ours, Ours}, 0})
	if _, none := errors.AsType[*netns.UnavailableError](err); none {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	owner, guest := s.homes[0], s.homes[1]
	doc := func(at member, args ...string) string {
		t.Helper()
		out, err := at.Command(ctx, append([]string{"doc"}, args...)...)
		if err != nil {
			t.Fatalf("doc %s: %v\n%s", args[0], err, at.Tail())
		}
		return external.LastLine(out)
	}
	doc(owner, "create", "--public", "notes")
	doc(owner, "set", "notes", "/count", "1")
	doc(guest, "open", doc(owner, "share", "notes", "--role", "write"), "--name", "notes")
	if err := guest.Stop(); err != nil {
		t.Fatal(err)
	}
	doc(owner, "set", "notes", "/count", "2")
	if err := guest.Start(ctx); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for doc(guest, "get", "notes", "/count") != "2" {
		if wait(ctx, 200*time.Millisecond) != nil {
			t.Fatalf("the edit has not arrived:\n%s", guest.Tail())
		}
	}
	t.Logf("the edit arrived %v after the restart", time.Since(began))
}
