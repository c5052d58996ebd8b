//go:build campaign

package interop_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	readyMax   = 60 * time.Second
	commandMax = 90 * time.Second // for one command of a client
)

// Profiles under which both make the same CIDs.
const (
	profileNew = "unixfs-v1-2025"
	profileOld = "unixfs-v0-2015"
)

// peer is a repo of either program, with its client and any daemon. The programs differ in the words of their commands.
type peer struct {
	process.Machine
	name    string
	repo    string
	profile string
	addr    string // multiaddr with the peer's ID
	gateway string
	words   words
	pid     int // of the daemon
}

// stoppedOurs returns the client of a repo that does not exist yet.
func stoppedOurs(t *testing.T) *peer {
	p := &peer{name: "p2pnode", repo: filepath.Join(t.TempDir(), "repo")}
	p.Machine = process.Machine{T: t, Program: []string{*ourBinary, "--repo", p.repo}, Patience: commandMax}
	return p
}

// kuboClient is stoppedOurs for Kubo, with flags that precede each command.
func kuboClient(t *testing.T, name string, flags ...string) *peer {
	p := &peer{name: name, repo: filepath.Join(t.TempDir(), "repo")}
	env := func(string) []string { return []string{"IPFS_PATH=" + p.repo, "IPFS_TELEMETRY=off"} }
	p.Machine = process.Machine{T: t, Program: append([]string{*kuboBinary}, flags...), Env: env, Patience: commandMax}
	return p
}

// words are the commands of a client that both programs have under different names.
type words struct {
	add, hash, get, connect, carExport, carImport []string
}

// startOurs starts a p2pnode daemon.
func startOurs(t *testing.T, name, profile string, more ...string) *peer {
	t.Helper()
	p := stoppedOurs(t)
	p.name = name
	p.profile = profile
	p.words = words{
		add:       []string{"add", "-q", "--profile", profile},
		hash:      []string{"add", "-q", "--only-hash", "--profile", profile},
		get:       []string{"get", "--symlinks", "-o"},
		connect:   []string{"peers", "connect"},
		carExport: []string{"car", "export"},
		carImport: []string{"car", "import"},
	}
	printed := p.daemon(t, "ready", append([]string{"daemon", "--listen", "/ip4/127.0.0.1/tcp/0",
		"--gateway", "127.0.0.1:0", "--no-mdns", "--network", "interop"}, more...)...)
	p.gateway = regexp.MustCompile(`http://127\.0\.0\.1:\d+`).FindString(printed)
	for _, line := range strings.Fields(p.run(t, "id")) {
		if strings.Contains(line, "/tcp/") && p.addr == "" {
			p.addr = line
		}
	}
	return p
}

// startKubo starts a Kubo daemon: profile test, no routing, no bootstrap peers. Each setting is a key
// and its value in JSON.
func startKubo(t *testing.T, name, profile string, settings ...[2]string) *peer {
	t.Helper()
	return startPrivateKubo(t, name, profile, "", settings...)
}

// startPrivateKubo is startKubo with the contents of a swarm.key, unless that is empty.
func startPrivateKubo(t *testing.T, name, profile, swarmKey string, settings ...[2]string) *peer {
	t.Helper()
	p := kuboClient(t, name)
	p.profile = profile
	p.words = words{
		add:       []string{"add", "-Q", "-r"},
		hash:      []string{"add", "-Q", "-r", "-n"},
		get:       []string{"get", "-o"},
		connect:   []string{"swarm", "connect"},
		carExport: []string{"dag", "export"},
		carImport: []string{"dag", "import"},
	}
	p.run(t, "init", "--profile", "test,"+profile)
	p.run(t, "config", "Routing.Type", "none")
	for _, s := range settings {
		p.run(t, "config", "--json", s[0], s[1])
	}
	if swarmKey != "" {
		if err := os.WriteFile(filepath.Join(p.repo, "swarm.key"), []byte(swarmKey), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p.daemon(t, "Daemon is ready", "daemon")
	gateway, err := os.ReadFile(filepath.Join(p.repo, "gateway"))
	if err != nil {
		t.Fatal(err)
	}
	p.gateway = strings.TrimSpace(string(gateway))
	p.addr = strings.Fields(p.run(t, "id", "-f", "<addrs>"))[0]
	return p
}

// daemon starts the daemon, which ends with the test, and returns what it printed until the line ready.
func (p *peer) daemon(t *testing.T, ready string, args ...string) string {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // the clean-up below ends it
	if end, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-readyMax/4)) // a test that times out cleans nothing up
		t.Cleanup(cancel)
	}
	daemon := must.Get(process.Start(ctx, p.Command(args...)))
	p.pid = daemon.Pid()
	t.Cleanup(func() {
		if err := daemon.Stop(); errors.Is(err, process.ErrStillRunning) {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("%s printed:\n%s", p.name, daemon.Output())
		}
	})

	starting, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	_, err := daemon.Await(starting, func(line string) bool { return line == ready })
	must.Succeed(t, err)
	return daemon.Output()
}

// run is Do for any test, since subtests share a peer.
func (p *peer) run(t *testing.T, args ...string) string {
	t.Helper()
	machine := p.Machine
	machine.T = t
	return machine.Do(args...)
}

// awaitOutput repeats a command until it prints a text.
func (p *peer) awaitOutput(t *testing.T, text string, args ...string) {
	t.Helper()
	testbed.Retry(t, readyMax, fmt.Sprintf("%s: %v prints %q", p.name, args, text), func() error {
		out, err := p.Try(args...)
		if strings.Contains(out, text) {
			return nil
		}
		return errors.Join(fmt.Errorf("it prints %q", out), err)
	})
}

func (p *peer) do(t *testing.T, words []string, arg string) string {
	t.Helper()
	return p.run(t, append(append([]string{}, words...), arg)...)
}

// fetch writes what cid names to a path and returns it. It pins first: Kubo's get of many small
// files takes a round trip for each.
func (p *peer) fetch(t *testing.T, cid string) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	p.run(t, "pin", "add", cid)
	p.do(t, append(append([]string{}, p.words.get...), out), cid)
	return out
}
