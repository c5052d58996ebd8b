//go:build campaign

package durability_test

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/durability"
)

// TestBackupKill backs up a daemon that is adding and collecting, and kills the next backup or the daemon
// with SIGKILL. The folder still has all that was acknowledged before the last complete backup began: both
// when it is opened as a repo, and when it is restored by a command that is killed and run again.
func TestBackupKill(t *testing.T) {
	count, rnd := replayable(t, 2, 40)
	t.Setenv("TMPDIR", t.TempDir()) // for what killed processes leave there
	var backups, restores int       // that the kill interrupted
	for cycle := range count {
		dir := t.TempDir()
		saved := filepath.Join(dir, "backup")
		c := newCampaign(t, filepath.Join(dir, "repo"))
		c.Node.Args = []string{"--storage-max", "256MB"} // for small segments
		daemon(t, c)
		if err := c.Add(t.Context(), 10<<20); err != nil {
			t.Fatal(err)
		}
		quiet := keepBusy(t, c, cycle)
		timed(t, c.Node, "backup", saved)
		promised := c.Promises(0)
		took := timed(t, c.Node, "backup", saved)
		kill := (*process.Process).Kill
		if cycle%2 == 1 {
			kill = func(*process.Process) { c.Node.Kill() }
		}
		if interrupt(t, c.Node, within(rnd, took), kill, "backup", saved) {
			backups++
		}
		quiet()
		c.Node.Kill()

		moved := filepath.Join(dir, "moved")
		if err := durability.CopyRepo(moved, saved); err != nil {
			t.Fatal(err)
		}
		checkAll(t, c.At(moved, promised))

		took = timed(t, newCampaign(t, filepath.Join(dir, "trial")).Node, "restore", saved)
		target := newCampaign(t, filepath.Join(dir, "restored")).Node
		if interrupt(t, target, within(rnd, took), (*process.Process).Kill, "restore", saved) {
			restores++
		}
		timed(t, target, "verify") // no pin without its blocks
		timed(t, target, "restore", saved)
		timed(t, target, "gc")
		checkAll(t, c.At(target.Repo, promised))

		timed(t, c.Node, "backup", saved) // over what the kill left
		checkAll(t, c.At(saved, c.Promises(0)))
		if err := os.RemoveAll(dir); err != nil || t.Failed() {
			t.Fatalf("cycle %d failed (clean up: %v)", cycle, err)
		}
	}
	t.Logf("seed %d: of %d kills each, %d interrupted a backup and %d a restore", *seedFlag, count, backups, restores)
}

// keepBusy adds, makes garbage and collects it until quiet is called or the daemon dies.
func keepBusy(t *testing.T, c *durability.Campaign, cycle int) (quiet func()) {
	ctx, cancel := context.WithCancel(t.Context())
	client := dial(t, c.Node)
	var busy sync.WaitGroup
	busy.Go(func() { c.Write(ctx, cycle, 1) })
	busy.Go(func() {
		for i := byte(0); ; i++ {
			f := file{seed: [32]byte{i}, size: 4 << 20}
			if f.add(ctx, client, control.AddOptions{}) != nil {
				return
			}
			if _, err := client.Unpin(ctx, f.cid); err != nil {
				return
			}
			if _, err := client.GC(ctx, false); err != nil {
				return
			}
		}
	})
	t.Cleanup(busy.Wait)
	return func() { cancel(); busy.Wait() }
}

// timed runs a command that must succeed, and returns how long it took.
func timed(t *testing.T, n *process.P2PNode, args ...string) time.Duration {
	t.Helper()
	began := time.Now()
	if out, err := n.Command(t.Context(), args...); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return time.Since(began)
}

func within(rnd *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(rnd.Int64N(int64(d)))
}

// interrupt starts a command, calls kill after a while, and reports whether the command was cut short.
func interrupt(t *testing.T, n *process.P2PNode, after time.Duration, kill func(*process.Process), args ...string) bool {
	t.Helper()
	p, err := process.Start(t.Context(), process.Command{Path: n.Binary, Args: append([]string{"--repo", n.Repo}, args...)})
	if err != nil {
		t.Fatal(err)
	}
	<-time.After(after)
	kill(p)
	err = p.Wait()
	if durability.Crash(err) != nil {
		t.Fatal(err)
	}
	return err != nil
}
