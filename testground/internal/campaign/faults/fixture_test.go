//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

const (
	// attachmentKey is where the private document has its attachment.
	attachmentKey = "scan"
	// agingMax bounds the commands that age a repo. Each adds a table, and a merge is due after about five.
	agingMax = 40
	// earlierArchive holds a repo of format 2, and factsFile what its release has read from it.
	earlierArchive = "testdata/format2.tar.gz"
	factsFile      = "facts.json"
)

// newAgedFixture returns a repo with pins, a share, documents and garbage, whose next write merges tables.
func newAgedFixture(m machine) snapshot {
	m.WriteFiles("in/album/a.txt", "a picture", "in/album/sub/b.txt", "another one", "in/old.txt", "an old pin",
		"in/secret.txt", "a private share", "in/scan.txt", "an attachment", "in/garbage.txt", strings.Repeat("garbage ", 1000))
	daemon, a := m.startDaemon("repo")
	must.Succeed(m.T, a.err)
	m.Do("add", "in/album", "in/old.txt")
	m.Do("add", "--no-pin", "in/garbage.txt")
	m.Do("share", "in/secret.txt")
	m.Do("doc", "create", "--public", "notes")
	m.Do("doc", "set", "notes", "/title", "Lisbon")
	m.Do("doc", "create", "--private", "diary")
	m.Do("doc", "set", "diary", "/title", "Monday")
	m.Do("doc", "attach", "diary", "/"+attachmentKey, "in/scan.txt")
	must.Succeed(m.T, daemon.Stop())
	m.Do("config", "set", "limit_up", "100mbit")
	must.Succeed(m.T, os.RemoveAll(m.Path("in")))
	m.age()
	return m.save(".")
}

// age writes to the repo until the next write would merge the tables of the block index, and those of the state if it
// has any.
func (m machine) age() {
	for round := range agingMax {
		m.WriteFiles("filler", fmt.Sprint("filler ", round))
		before := m.save(".")
		calls := m.trace("add", "filler")
		m.load(before)
		isDue := func(folder string) bool {
			return slices.ContainsFunc(calls, func(c inject.Call) bool { return c.Kind == inject.Remove && isTable(c.Path, folder) })
		}
		stateHasTables := slices.ContainsFunc(before, func(e entry) bool { return isTable(e.name, "repo/state") })
		switch {
		case !isDue("repo/blocks"):
			m.Do("add", "filler")
		case stateHasTables && !isDue("repo/state"):
			m.Do("doc", "set", "notes", "/round", fmt.Sprint(round)) // leaves the index alone
		default:
			must.Succeed(m.T, os.Remove(m.Path("filler")))
			return
		}
	}
	m.Fatalf("no write merges tables after %d commands", agingMax)
}

func isTable(path, folder string) bool {
	return strings.HasPrefix(path, folder) && filepath.Ext(path) == ".sst"
}

// trace runs a command without a fault, and returns its calls.
func (m machine) trace(args ...string) []inject.Call {
	p, err := inject.Start(m.Context(), m.Command(args...), m.Dir, inject.Fault{})
	must.Succeed(m.T, err)
	must.Succeed(m.T, p.Wait())
	return p.Calls()
}

// loadEarlier replaces the machine's files by the repo of an earlier release, and returns its facts.
func (m machine) loadEarlier() facts {
	m.load(nil)
	m.tar("-xzf", earlierArchive)
	text, err := os.ReadFile(m.Path(factsFile))
	must.Succeed(m.T, err)
	var known facts
	must.Succeed(m.T, json.Unmarshal(text, &known))
	return known
}

func (m machine) tar(args ...string) {
	_, err := process.Run(m.Context(), process.Command{Path: "tar", Args: append([]string{"-C", m.Dir, "--no-same-owner"}, args...)})
	must.Succeed(m.T, err)
}
