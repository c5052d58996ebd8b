package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

var (
	idleProgram = flag.String("idle.program", "", "the program that TestIdleDaemons measures")
	idleDocs    = flag.Int("idle.docs", 10_000, "private documents in TestIdleDaemons")
)

// TestIdleDaemons measures two daemons that share many private documents: after one has pulled an edit of each, and
// after a restart. It counts all bytes on loopback, so it needs a network namespace of its own.
func TestIdleDaemons(t *testing.T) {
	if *idleProgram == "" {
		t.Skip("set -idle.program; see docs/benchmarks/crdt.md")
	}
	repos := []string{t.TempDir(), t.TempDir()}
	if err := shareIdleDocs(t, repos[0], repos[1]); err != nil {
		t.Fatal(err)
	}
	for _, phase := range []string{"catch-up", "restart"} {
		t.Run(phase, func(t *testing.T) {
			first := startIdleDaemon(t, repos[0])
			second := startIdleDaemon(t, repos[1], "--bootstrap", strings.Fields(first.run("id"))[1])
			for phase == "catch-up" && second.pulls() < *idleDocs {
				time.Sleep(time.Second)
			}
			var traffic int
			for minute := range 8 { // a document leaves memory within two, and the runtime returns its pages in the next five
				before := loopbackBytes(t)
				time.Sleep(time.Minute)
				traffic = loopbackBytes(t) - before
				t.Logf("minute %d: %d bytes; resident %d and %d kB", minute+1, traffic, first.resident(), second.resident())
			}
			if traffic > 20_000 || max(first.resident(), second.resident()) > 200_000 {
				t.Error("the limits are 20 kB a minute and 200 MB")
			}
		})
	}
}

// shareIdleDocs gives two repos the same documents, each with 1 kB of text. The first has one more edit of each.
func shareIdleDocs(t *testing.T, repos ...string) error {
	var docs []*replica.Replica
	for _, repo := range repos {
		n, err := node.Open(t.Context(), node.Options{Repo: repo, Offline: true})
		if err != nil {
			return err
		}
		defer n.Close()
		r, err := n.Docs()
		if err != nil {
			return err
		}
		docs = append(docs, r)
	}
	o := replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card(), Members: []commit.Grant{{Card: docs[1].Card(), Role: commit.Write}}}
	write := func(tx *crdt.Tx) error { tx.Text("notes").Insert(0, strings.Repeat("word ", 100)); return nil }
	var group errgroup.Group
	group.SetLimit(32) // they share the syncs of the disk
	for i := range *idleDocs {
		group.Go(func() error {
			var archive bytes.Buffer
			d, err := docs[0].CreatePrivate(t.Context(), fmt.Sprint("note-", i), o)
			if err == nil {
				_, err = d.Update(t.Context(), write)
			}
			if err == nil {
				err = d.Export(t.Context(), &archive)
			}
			if err == nil {
				_, err = docs[1].Import(t.Context(), &archive, d.Name())
			}
			if err == nil {
				_, err = d.Update(t.Context(), write)
			}
			return err
		})
	}
	return group.Wait()
}

type idleDaemon struct {
	t    *testing.T
	repo string
	pid  int
}

func startIdleDaemon(t *testing.T, repo string, flags ...string) idleDaemon {
	args := append([]string{"--repo", repo, "daemon", "--network", "idle", "--listen", "/ip4/127.0.0.1/tcp/0", "--gateway", "off"}, flags...)
	cmd := exec.CommandContext(t.Context(), *idleProgram, args...)
	cmd.Env = append(os.Environ(), "P2PNODE_NO_MDNS=true")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	log, err := os.Create(t.TempDir() + "/log")
	if cmd.Stderr = log; err == nil {
		defer log.Close()
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if said, _ := os.ReadFile(log.Name()); bytes.Contains(said, []byte("\nready")) {
			return idleDaemon{t, repo, cmd.Process.Pid}
		} else if time.Since(began) > 5*time.Minute {
			t.Fatalf("the daemon is not ready:\n%s", said)
		}
	}
}

func (d idleDaemon) run(args ...string) string {
	out, err := exec.Command(*idleProgram, append([]string{"--repo", d.repo}, args...)...).Output()
	if err != nil {
		d.t.Fatal(args, err)
	}
	return string(out)
}

func (d idleDaemon) pulls() int {
	var stat struct{ Docs replica.Stats }
	if err := json.Unmarshal([]byte(d.run("stat", "--json")), &stat); err != nil {
		d.t.Fatal(err)
	}
	return int(stat.Docs.Pulled)
}

// resident returns the RSS in kB of 1,000 bytes.
func (d idleDaemon) resident() int {
	return numberIn(d.t, fmt.Sprintf("/proc/%d/status", d.pid), `VmRSS:\s*(\d+)`) * 1024 / 1000
}

func loopbackBytes(t *testing.T) int { return numberIn(t, "/proc/net/dev", `lo:\s*(\d+)`) }

func numberIn(t *testing.T, file, pattern string) int {
	text, err := os.ReadFile(file)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has no %s: %v", file, pattern, err)
	}
	n, _ := strconv.Atoi(string(match[1]))
	return n
}
