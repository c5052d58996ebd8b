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
)

// TestMDNS puts both programs on a LAN without internet and tells neither of the other.
func TestMDNS(t *testing.T) {
	enterLAN(t)
	kubo := startKubo(t, "kubo", profileNew, [2]string{"Discovery.MDNS.Enabled", "true"}, [2]string{"Addresses.Swarm", `["/ip4/192.168.7.1/tcp/4001"]`})
	// A bootstrap peer that is not there replaces those of the public network.
	ours := startOurs(t, "ours", profileNew, "--no-mdns=false", "--network", "ipfs", "--listen", "/ip4/192.168.7.1/tcp/4101",
		"--bootstrap", "/ip4/192.168.7.1/tcp/1/p2p/12D3KooWP5uFkx4iG5x5sLEGqmbKqraT9it3uGQeEqWGvVQYiZrX")
	ours.awaitOutput(t, filepath.Base(kubo.addr), "peers", "ls")
	for _, pair := range [][2]*peer{{kubo, ours}, {ours, kubo}} {
		from, to := pair[0], pair[1]
		path := filepath.Join(t.TempDir(), "content")
		writeFile(t, path, seeded(from.name), 1<<20)
		sameTree(t, to.fetch(t, from.do(t, from.words.add, path)), path)
	}
}

// TestPrivateSwarm has each side find content of a peer that it is not told of, through the LAN DHT
// of a swarm with a pre-shared key.
func TestPrivateSwarm(t *testing.T) {
	enterLAN(t)
	key, keyFile := "/key/swarm/psk/1.0.0/\n/base16/\n"+strings.Repeat("5a", 32)+"\n", filepath.Join(t.TempDir(), "swarm.key")
	if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	kubo := func(name, bootstrap string) *peer {
		return startPrivateKubo(t, name, profileNew, key, [2]string{"Routing.Type", `"dht"`}, [2]string{"AutoConf.Enabled", "false"},
			[2]string{"Provide.DHT.SweepEnabled", "false"}, [2]string{"Addresses.Swarm", `["/ip4/192.168.7.1/tcp/0"]`},
			[2]string{"Bootstrap", bootstrap})
	}
	hub := kubo("hub", "[]")
	theirs := kubo("kubo", fmt.Sprintf("[%q]", hub.addr))
	ours := startOurs(t, "ours", profileNew, "--network", "ipfs", "--psk-file", keyFile, "--listen", "/ip4/192.168.7.1/tcp/0", "--bootstrap", hub.addr)
	search := map[*peer][]string{ours: {"find"}, theirs: {"routing", "findprovs"}}
	for from, to := range map[*peer]*peer{theirs: ours, ours: theirs} {
		path := filepath.Join(t.TempDir(), "content")
		writeFile(t, path, seeded(from.name), 1<<20)
		root := from.do(t, from.words.add, path)
		if from == theirs {
			from.run(t, "routing", "provide", root)
		}
		to.awaitOutput(t, filepath.Base(from.addr), append(search[to], root)...)
		sameTree(t, to.fetch(t, root), path)
	}
}

// enterLAN moves the test, and the programs it starts, into a network namespace with no way out.
func enterLAN(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skipf("needs iproute2: %v", err)
	}
	runtime.LockOSThread() // never unlocked, so that the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Skipf("needs root for a network namespace: %v", err)
	}
	for _, args := range []string{
		"link set lo up", "link add eth0 type veth peer name switch", "addr add 192.168.7.1/24 dev eth0",
		"link set eth0 up", "link set switch up", "route add 224.0.0.0/4 dev eth0",
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
}
