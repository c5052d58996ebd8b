//go:build campaign

package interop_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// enterLoopback moves the test, and the programs it starts, into a network namespace that has only loopback.
func enterLoopback(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skipf("needs iproute2: %v", err)
	}
	runtime.LockOSThread() // never unlocked, so that the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Skipf("needs root for a network namespace: %v", err)
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("bring loopback up: %v: %s", err, out)
	}
}

// startInDHT starts two Kubo daemons and ours in the network ipfs. Only the hub is known to the others.
func startInDHT(t *testing.T, settings ...[2]string) (theirs, ours *peer) {
	kubo := func(name, bootstrap string) *peer {
		return startKubo(t, name, profileNew, append(settings, [2]string{"Routing.Type", `"dht"`},
			[2]string{"Routing.LoopbackAddressesOnLanDHT", "true"}, [2]string{"AutoConf.Enabled", "false"},
			[2]string{"Provide.DHT.SweepEnabled", "false"}, [2]string{"Bootstrap", bootstrap})...)
	}
	hub := kubo("hub", "[]")
	return kubo("kubo", fmt.Sprintf("[%q]", hub.addr)), startOurs(t, "ours", profileNew, "--network", "ipfs", "--bootstrap", hub.addr)
}

// TestNames has each program resolve the other's names through the DHT, and take over its keys.
func TestNames(t *testing.T) {
	enterLoopback(t)
	kubo, ours := startInDHT(t)
	version := func(p *peer, text string) string {
		path := filepath.Join(t.TempDir(), "page")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return p.do(t, p.words.add, path)
	}
	kubo.run(t, "swarm", "connect", ours.addr)
	for _, kind := range []string{"ed25519", "rsa"} {
		file := filepath.Join(t.TempDir(), "key")
		name := ours.run(t, "key", "gen", "--type", kind, kind)
		for _, text := range []string{"first", "second"} {
			root := version(ours, kind+text)
			ours.run(t, "name", "publish", "--key", kind, root)
			kubo.awaitOutput(t, "/ipfs/"+root, "name", "resolve", "--nocache", name)
		}
		if got := kubo.run(t, "cat", "/ipns/"+name); got != kind+"second" {
			t.Errorf("%s: Kubo reads %q", kind, got)
		}
		ours.run(t, "key", "export", kind, file)
		if got := kubo.run(t, "key", "import", "ours-"+kind, file); got != name {
			t.Errorf("%s: Kubo imports our key as %s, want %s", kind, got, name)
		}

		name = kubo.run(t, "key", "gen", "--type", kind, kind)
		root := version(kubo, kind+"theirs")
		kubo.run(t, "name", "publish", "--key", kind, "--sequence", "41", root)
		ours.awaitOutput(t, "/ipfs/"+root, "name", "resolve", name)
		if got := ours.run(t, "cat", "/ipns/"+name); got != kind+"theirs" {
			t.Errorf("%s: we read %q", kind, got)
		}
		kubo.run(t, "key", "export", "-o", file, kind)
		ours.run(t, "key", "import", "theirs-"+kind, file)
		root = version(ours, kind+"moved")
		if got := ours.run(t, "name", "publish", "--json", "--key", "theirs-"+kind, root); !strings.Contains(got, `"sequence":42,`) {
			t.Errorf("%s: after Kubo's record 41 we published %s", kind, got)
		}
		kubo.awaitOutput(t, "/ipfs/"+root, "name", "resolve", "--nocache", name)
	}
}

// TestPubsub has subscribers of both programs find each other through the DHT, and exchange messages.
func TestPubsub(t *testing.T) {
	enterLoopback(t)
	kubo, ours := startInDHT(t, [2]string{"Pubsub.Enabled", "true"})
	heard := t.TempDir()
	for _, p := range []*peer{kubo, ours} {
		messages := must.Get(os.Create(filepath.Join(heard, p.name)))
		defer messages.Close()
		sub := p.Command("pubsub", "sub", "news/ü")
		sub.Stdout = messages
		t.Cleanup(must.Get(process.Start(t.Context(), sub)).Kill)
		p.awaitOutput(t, "news/ü", "pubsub", "ls")
	}
	for from, to := range map[*peer]*peer{kubo: ours, ours: kubo} {
		from.awaitOutput(t, filepath.Base(to.addr), "pubsub", "peers", "news/ü")
	}
	for from, to := range map[*peer]*peer{kubo: ours, ours: kubo} {
		for _, text := range []string{"from " + from.name + "\x00\xff", strings.Repeat(from.name, 1_000_000/len(from.name))} {
			path := filepath.Join(t.TempDir(), "message")
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			from.run(t, "pubsub", "pub", "news/ü", path)
			testbed.Await(t, readyMax, fmt.Sprintf("%s gets %d bytes from %s", to.name, len(text), from.name), func() bool {
				messages := must.Get(os.ReadFile(filepath.Join(heard, to.name)))
				return strings.Contains(string(messages), text)
			})
		}
	}
}

// TestFollowName has a pin follow the versions that Kubo publishes.
func TestFollowName(t *testing.T) {
	enterLoopback(t)
	kubo, ours := startInDHT(t)
	kubo.run(t, "swarm", "connect", ours.addr)
	name, site := kubo.run(t, "key", "gen", "site"), t.TempDir()
	for i, page := range []string{"first", "second"} {
		if err := os.WriteFile(filepath.Join(site, page), []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
		root := kubo.run(t, "add", "-rQ", site)
		kubo.run(t, "name", "publish", "--key", "site", root)
		if i == 0 {
			ours.awaitOutput(t, root, "pin", "add", "--follow", "/ipns/"+name)
		}
		ours.awaitOutput(t, root, "pin", "ls")
	}
	ours.run(t, "verify")
	ours.run(t, "pin", "rm", "/ipns/"+name)
}
