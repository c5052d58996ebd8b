//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"fmt"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// An operation is a command, with the files that it starts from.
type operation struct {
	name string
	// prepare changes the aged fixture, and returns the command's arguments.
	prepare func(m machine) []string
	// places are observed. The first is the target, in which a fact whose key begins with changes must change.
	places  []string
	changes string
	// gradual begins the keys of facts that may be halfway until the operation is acknowledged.
	gradual string
	// receipt begins a line of output that acknowledges the operation, whatever the exit code.
	receipt string
	// repeats says that the command must succeed when it is run again after a failure.
	repeats bool
	// drive attends to the running command. The default waits for its end.
	drive func(*trial)
	// migrates starts from the repo of an earlier release instead.
	migrates bool
	// embeds runs the program in ./host instead of the command.
	embeds bool
}

func operations() []operation {
	repo := []string{"repo"}
	return []operation{
		{name: "add", prepare: prepareAddWithProfile, places: repo, changes: "repo pin", receipt: "Qm"},
		{name: "first-add", prepare: without("repo", prepareAdd), places: repo, changes: "repo pin", receipt: "baf", repeats: true},
		{name: "pin-rm", prepare: command("pin", "rm", oldPin), places: repo, changes: "repo pin", receipt: "baf"},
		{name: "large-pin-rm", prepare: prepareLargePinRm, places: repo, changes: "repo pin", receipt: "baf"},
		{name: "gc", prepare: command("gc"), places: repo, changes: garbageFact},
		{name: "doc-set", prepare: command("doc", "set", "diary", "/title", "Tuesday"), places: repo, changes: "repo doc diary", receipt: "baf"},
		{name: "share", prepare: prepareShare, places: repo, changes: "repo share", receipt: "p2pget", drive: (*trial).interruptAtReceipt},
		{name: "get", prepare: prepareGet, places: []string{outFolder, "repo"}, changes: "out file", repeats: true},
		{name: "get-without-repo", prepare: without("repo", prepareGet), places: []string{outFolder}, changes: "out file", repeats: true},
		{name: "follow", prepare: without("repo", prepareFollow), places: []string{outFolder}, changes: "out file", repeats: true},
		{name: "first-backup", prepare: command("backup", "backup"), places: []string{"backup", "repo"}, changes: "backup pin", repeats: true},
		{name: "backup", prepare: prepareBackup, places: []string{"backup", "repo"}, changes: "backup pin", repeats: true},
		{name: "restore", prepare: prepareRestore, places: repo, changes: "repo pin", gradual: "repo doc", repeats: true},
		{name: "migration", prepare: prepareAdd, places: repo, changes: "repo pin", receipt: "baf", migrates: true},
		{name: "daemon", prepare: command("daemon"), places: repo, changes: "repo pin", drive: (*trial).useDaemon},
		{name: "library", prepare: command("repo"), places: repo, changes: "repo pin", receipt: "baf", embeds: true},
		{name: "library-migration", prepare: command("repo"), places: repo, changes: "repo pin", receipt: "baf", embeds: true, migrates: true},
	}
}

func command(args ...string) func(machine) []string {
	return func(machine) []string { return args }
}

func without(folder string, prepare func(machine) []string) func(machine) []string {
	return func(m machine) []string {
		must.Succeed(m.T, os.RemoveAll(m.Path(folder)))
		return prepare(m)
	}
}

func prepareAdd(m machine) []string {
	m.WriteFiles("in/a.txt", "new content", "in/sub/b.txt", "more of it")
	return []string{"add", "-q", "in"}
}

// prepareAddWithProfile makes the CID depend on the configuration.
func prepareAddWithProfile(m machine) []string {
	m.Do("config", "set", "profile", "unixfs-v0-2015")
	return prepareAdd(m)
}

func prepareShare(m machine) []string {
	prepareAdd(m)
	return []string{"share", "in"}
}

// oldPin is the CID of a file in the aged fixture.
const oldPin = "bafkreigy5czoitcbxuudtxklkmxl3ul6emqu3rzovd3fgzt22htwqwao5m"

// prepareLargePinRm pins so many blocks that the derived indexes move from their seal to a database.
func prepareLargePinRm(m machine) []string {
	for i := range 1100 {
		m.WriteFiles(fmt.Sprint("in/", i), fmt.Sprint("file ", i))
	}
	root := m.Do("add", "-q", "in")
	must.Succeed(m.T, os.RemoveAll(m.Path("in")))
	return []string{"pin", "rm", root}
}

// startSender returns another machine, whose daemon runs until the operation's last trial has ended.
func (m machine) startSender() machine {
	sender := newMachine(m.T, m.Program[0])
	daemon, a := sender.startDaemon("repo")
	m.Cleanup(daemon.Kill)
	must.Succeed(m.T, a.err)
	return sender
}

// prepareGet updates an older copy, beside a file of the user.
func prepareGet(m machine) []string {
	sender := m.startSender()
	sender.WriteFiles("in/same.txt", "unchanged", "in/changed.txt", "second version", "in/sub/new.txt", "a new file")
	m.WriteFiles("out/same.txt", "unchanged", "out/changed.txt", "first version", "out/own.txt", usersEdit)
	return []string{"get", "--replace", sender.Do("share", "-q", "in"), "-o", outFolder}
}

// prepareFollow brings a second version, which adds, replaces and deletes files, and meets an edit of the user.
func prepareFollow(m machine) []string {
	sender := m.startSender()
	sender.WriteFiles("in/same.txt", "unchanged", "in/changed.txt", "first version", "in/edited.txt", "original", "in/deleted.txt", "obsolete")
	follow := []string{"follow", "--once", sender.Do("share", "-q", "--live", "--once", "in"), outFolder}
	m.Do(follow...)
	m.WriteFiles("out/edited.txt", usersEdit)
	sender.WriteFiles("in/changed.txt", "second version", "in/sub/new.txt", "a new file")
	must.Succeed(m.T, os.Remove(sender.Path("in/deleted.txt")))
	sender.Do("share", "--live", "--once", "in")
	return follow
}

// prepareBackup updates a backup, after changes that add and remove segments.
func prepareBackup(m machine) []string {
	m.Do("backup", "backup")
	m.Do("pin", "rm", oldPin)
	m.Do("gc")
	m.Do(prepareAdd(m)...)
	m.Do("doc", "set", "notes", "/title", "Porto")
	return []string{"backup", "backup"}
}

// prepareRestore restores a backup, with its key and settings, into a repo that has a pin of its own.
func prepareRestore(m machine) []string {
	m.Do("backup", "backup")
	m.Do(without("repo", prepareAdd)(m)...)
	return []string{"restore", "--key", "--settings", "backup"}
}

// interruptAtReceipt ends a command that would serve for ever.
func (t *trial) interruptAtReceipt() {
	ctx, cancel := limited(t.T)
	defer cancel()
	if _, err := t.process.Await(ctx, t.isReceipt); err == nil {
		t.interrupt()
	}
	t.awaitAcknowledgement()
}

func (t *trial) isReceipt(line string) bool {
	return t.receipt != "" && strings.HasPrefix(line, t.receipt)
}
