//go:build !windows

package cli

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var (
	atomicUpdates = flag.Int("atomic.updates", 12, "how many versions TestAReaderSeesNoMixture publishes")
	atomicSeed    = flag.Uint64("atomic.seed", 1, "the seed of its kills")
)

// tableAt returns a version in which some shards are new, some changed, some as before, and some gone.
func tableAt(version int) map[string]string {
	files := map[string]string{"version": strconv.Itoa(version)}
	for i := 2 * version; i < 2*version+30; i++ {
		files[fmt.Sprintf("day-%d/shard-%d", i/8, i)] = strings.Repeat(fmt.Sprintln(i, (version+i)/3), 500)
	}
	return files
}

// readTable reads a version as a reader should: it resolves the link once. overtaken means that the version was removed meanwhile.
func readTable(link string) (files map[string]string, overtaken bool, err error) {
	target, err := os.Readlink(link)
	if err != nil {
		return nil, false, err
	}
	dir := filepath.Join(filepath.Dir(link), target)
	files = make(map[string]string)
	err = fs.WalkDir(os.DirFS(dir), ".", func(at string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, at))
		files[at] = string(data)
		return err
	})
	_, gone := os.Stat(dir)
	now, _ := os.Readlink(link)
	return files, gone != nil && now != target, err
}

// TestAReaderSeesNoMixture reads in a loop through the link of follow --atomic, which is killed in every third update.
func TestAReaderSeesNoMixture(t *testing.T) {
	testbed.Long(t)
	sh := newShell(t, map[string]string{"PATH": os.Getenv("PATH"), "GORACE": "atexit_sleep_ms=0", "P2PNODE_MDNS": "false",
		"P2PNODE_NETWORK": "atomic", "P2PNODE_LISTEN": "/ip4/127.0.0.1/tcp/0", "P2PNODE_GATEWAY": "off"})
	sh.startDaemon("p2pnode daemon")
	link, random := filepath.Join(sh.dir, "table"), rand.New(rand.NewPCG(*atomicSeed, 0))
	t.Log("seed", *atomicSeed)

	publish := func(version int) {
		for at, text := range tableAt(version) {
			name := filepath.Join(sh.dir, fmt.Sprint("build-", version), at)
			must.Succeed(t, os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(text), 0o666))
		}
		sh.run(fmt.Sprintf("TICKET=p2pnode share -q --live --once --name table build-%d; rm -r build-%[1]d", version))
	}
	follow := func() (kill func()) {
		cmd := sh.command(t.Context(), "exec p2pnode follow --atomic TICKET table")
		must.Succeed(t, cmd.Start())
		return func() { _ = cmd.Process.Kill(); _ = cmd.Wait() } // it ends by that signal
	}
	shows := func(version int) bool {
		text, _ := os.ReadFile(filepath.Join(link, "version"))
		return string(text) == strconv.Itoa(version)
	}
	publish(0)
	kill := follow()
	defer func() { kill() }()
	testbed.Await(t, daemonMax, "the first version", func() bool { return shows(0) })

	ctx, stop := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	defer reading.Wait()
	defer stop()
	reads, late := 0, 0
	reading.Go(func() {
		for ; ctx.Err() == nil; reads++ {
			files, overtaken, err := readTable(link)
			version, _ := strconv.Atoi(files["version"])
			if overtaken {
				late++
			} else if err != nil || !maps.Equal(files, tableAt(version)) {
				t.Errorf("read %d is a mixture, with %d files of version %d: %v", reads, len(files), version, err)
				return
			}
		}
	})

	// A kill comes when the update has reached one of its phases, each of which makes a new name in the hidden folder.
	kills, early := 0, 0
	for version := 1; version <= *atomicUpdates; version++ {
		phase := []string{".p2pnode/*unfinished*", fmt.Sprintf("work/*/shard-%d", 2*version+29), fmt.Sprintf("[1-9]*/*/shard-%d", 2*version+29)}[random.IntN(3)]
		killed := make(chan struct{})
		go func() {
			defer close(killed)
			for began := time.Now(); version%3 == 0 && time.Since(began) < daemonMax; {
				if found, _ := filepath.Glob(filepath.Join(sh.dir, ".table.*", phase)); len(found) > 0 || shows(version) {
					kill()
					return
				}
			}
		}()
		publish(version)
		<-killed

		if version%3 == 0 {
			kills++
			if !shows(version) {
				early++
			}
			kill = follow()
		}
		testbed.Await(t, daemonMax, fmt.Sprint("version ", version), func() bool { return shows(version) })
	}

	stop()
	reading.Wait()
	t.Logf("%d updates, %d kills (%d before the link turned), %d reads (%d outlasted their version)", *atomicUpdates, kills, early, reads, late)
	if kept, _ := filepath.Glob(filepath.Join(sh.dir, ".table.*/.p2pnode/kept/*")); len(kept) > 0 || reads == late {
		t.Errorf("no read was complete, or files are taken for the user's: %v", kept)
	}
}
