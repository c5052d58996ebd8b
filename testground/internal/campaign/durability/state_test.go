//go:build campaign

package durability_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/durability"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	stateLives   = 3  // of the daemon; each but a killed one leaves a table
	stateWrites  = 4  // pins and edits in each life
	stateCLIEach = 20 // every so many refused flips, the commands are tried too
	exitCorrupt  = 7
)

// TestStateFlips flips one bit in the files of the state database or in its high-water mark. Either
// every pin, share and edit is still there after a garbage collection, or the repo is refused as
// damaged and keeps its files.
func TestStateFlips(t *testing.T) {
	for _, end := range []string{"stop", "kill"} {
		t.Run(end, func(t *testing.T) {
			count, rnd := replayable(t, 25, 1000)
			c, repo := fillState(t, end)
			flipper, err := durability.NewFlipper(repo, "state")
			if err != nil {
				t.Fatal(err)
			}
			flips, refusals, refused := make(map[string]int), make(map[string]int), 0
			c.Node.Repo = filepath.Join(t.TempDir(), "repo")
			for range count {
				flip := flipper.Choose(rnd)
				if err := errors.Join(os.RemoveAll(c.Node.Repo), durability.CopyRepo(c.Node.Repo, repo), flip.Apply(c.Node.Repo)); err != nil {
					t.Fatal(err)
				}
				kind := strings.TrimLeft(filepath.Base(flip.Path), "0123456789")
				flips[kind]++
				before := keptFiles(t, c.Node.Repo)
				if err = checkState(t, c); errors.Is(err, badgerdb.ErrDamaged) {
					err = checkRefusal(t, c, before, refused%stateCLIEach == 0)
					refused++
					refusals[kind]++
				}
				if err != nil {
					t.Errorf("%s: %v", flip, err)
				}
			}
			t.Logf("seed %d: %d flips, %d refused; flips by file %v, refusals %v", *seedFlag, count, refused, flips, refusals)
		})
	}
}

// fillState makes a repo with pins, shares and a document, whose last daemon is stopped or killed.
func fillState(t *testing.T, end string) (c *durability.Campaign, repo string) {
	repo = filepath.Join(t.TempDir(), "repo")
	c = newCampaign(t, repo)
	run := func(args ...string) {
		if _, err := c.Node.Command(t.Context(), args...); err != nil {
			t.Fatal(err)
		}
	}
	run("doc", "create", "--public", "notes")
	for life := range stateLives {
		daemon(t, c)
		shared := filepath.Join(c.Dir, fmt.Sprint("shared", life))
		if err := os.WriteFile(shared, []byte(filepath.Base(shared)), 0o600); err != nil {
			t.Fatal(err)
		}
		run("share", shared)
		for i := range stateWrites {
			run("doc", "set", "notes", fmt.Sprintf("/%d-%d", life, i), "true")
			if err := c.Add(t.Context(), 1000); err != nil {
				t.Fatal(err)
			}
		}
		if life == stateLives-1 && end == "kill" {
			c.Node.Kill()
		} else {
			stop(t, c)
		}
	}
	return c, repo
}

// checkState opens the repo, collects garbage, and looks for all that fillState wrote.
func checkState(t *testing.T, c *durability.Campaign) error {
	ctx := t.Context()
	n, err := node.Open(ctx, node.Options{Repo: c.Node.Repo, Offline: true})
	if err != nil {
		return err
	}
	defer n.Close()
	_, err = n.GC(ctx, node.GCOptions{})
	failures := []error{err}
	expect := func(root cid.Cid, want []byte) {
		f, err := n.OpenFile(ctx, unixfs.Path{Root: root})
		if err == nil {
			defer f.Close()
			var got []byte
			if got, err = io.ReadAll(f); err == nil && !bytes.Equal(got, want) {
				err = durability.ErrWrongBytes
			}
		}
		failures = append(failures, err)
	}
	for _, p := range c.Promises(0) {
		expect(cid.MustParse(p.CID), p.File)
	}
	shares := 0
	for s, err := range n.Shares(ctx) {
		failures, shares = append(failures, err), shares+1
		expect(s.Cid, []byte(s.Name))
	}
	edits, err := countEdits(t, n)
	if shares != stateLives || edits != stateLives*stateWrites {
		failures = append(failures, err, fmt.Errorf("%d shares and %d edits are left", shares, edits))
	}
	if err := errors.Join(failures...); err != nil {
		return fmt.Errorf("the repo opens, but: %v", err) // too late for a refusal
	}
	return nil
}

func countEdits(t *testing.T, n *node.Node) (int, error) {
	docs, err := n.Docs()
	if err != nil {
		return 0, err
	}
	d, err := docs.Open(t.Context(), "notes")
	if err != nil {
		return 0, err
	}
	view, err := d.View(t.Context())
	return len(view), err
}

// checkRefusal makes sure that a refused repo has kept its files, and optionally that commands refuse it too.
func checkRefusal(t *testing.T, c *durability.Campaign, before map[string][sha256.Size]byte, commands bool) error {
	if commands {
		for _, command := range []string{"verify", "gc"} {
			if _, err := c.Node.Command(t.Context(), command); process.Code(err) != exitCorrupt {
				return fmt.Errorf("%s: want exit code %d, got %v", command, exitCorrupt, err)
			}
		}
	}
	if after := keptFiles(t, c.Node.Repo); !maps.Equal(before, after) {
		return fmt.Errorf("refused, but files have changed: before %v, after %v", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
	return nil
}

// keptFiles hashes the start of each file that cannot be rebuilt, which is all of its content here.
func keptFiles(t *testing.T, repo string) map[string][sha256.Size]byte {
	const contentSizeMax = 256 << 10
	sums := make(map[string][sha256.Size]byte)
	err := fs.WalkDir(os.DirFS(repo), ".", func(name string, d fs.DirEntry, err error) error {
		kept := strings.HasPrefix(name, "state") && d.Name() != "LOCK" || strings.HasPrefix(name, "blocks/segments/")
		if err != nil || !kept || d.IsDir() {
			return err
		}
		f, err := os.Open(filepath.Join(repo, name))
		if err != nil {
			return err
		}
		defer f.Close()
		data, err := io.ReadAll(io.LimitReader(f, contentSizeMax))
		sums[name] = sha256.Sum256(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sums
}
