//go:build campaign

package tracker

import (
	"flag"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

var (
	pagesFlag    = flag.Int("tracker.pages", 0, "number of pages (default: skip the benchmark)")
	idleFlag     = flag.Duration("tracker.idle", 5*time.Minute, "how long the devices idle")
	untilFlag    = flag.String("tracker.until", "", "stop after the row with this `name`")
	profilesFlag = flag.String("tracker.profiles", "", "write a CPU profile of each device and row into this `folder`")
)

const keystrokes = 100

// The goals.
const (
	keystrokeMax = 2200 // bytes that all devices send
	joinMax      = 1.3  // times the size of the commits
)

// The seconds of idleness that end a row. After a change of members, other devices wait for up to 6 s before they act.
const (
	atOnce       = 0
	afterEdits   = 1
	afterMembers = 7
)

// A table prints the costs of each step in Markdown.
type table struct {
	*lan
	timed map[string]bool // the calls that have a row
}

// row makes a call, and waits for the work that it causes.
func (b table) row(name string, d *device, rest int, call string, args ...string) costs {
	b.timed[call] = true
	b.profile(name)
	before, began := b.costs(), time.Now()
	d.do(call, args...)
	took := time.Since(began)
	b.rest(rest)
	all := b.costsSince(before)
	b.profile("")
	b.print(name, took, all[d], all.sum())
	return all
}

func (b table) print(name string, took time.Duration, own, all cost) {
	ms := func(d time.Duration) float64 { return d.Seconds() * 1000 }
	fmt.Printf("| %s | %.1f | %.0f | %.1f | %.1f | %.0f | %.0f | %.1f | %.0f |\n", name, ms(took),
		ms(own.cpu), own.sent/1000, own.received/1000, own.written/1000, ms(all.cpu), all.sent/1000, all.written/1000)
	if name == *untilFlag {
		b.t.SkipNow()
	}
}

// profile begins the profiles of a row, or ends them for "".
func (b table) profile(row string) {
	if *profilesFlag == "" {
		return
	}
	for _, d := range b.devices {
		path := ""
		if row != "" {
			path = filepath.Join(*profilesFlag, strings.ReplaceAll(row, " ", "-")+"."+d.name)
		}
		d.do("profile", path)
	}
}

// call is row for a method that has the row's name.
func (b table) call(d *device, rest int, name string, args ...string) {
	b.row(name, d, rest, name, args...)
}

// TestTracker follows a workspace from its first page to its import into another.
func TestTracker(t *testing.T) {
	if *pagesFlag == 0 {
		t.Skip("needs -tracker.pages")
	}
	b, pages := table{openLAN(t), make(map[string]bool)}, strconv.Itoa(*pagesFlag)
	ann, bob, cy, keeper := b.add("ann"), b.add("bob"), b.add("cy"), b.add("keeper")
	keeperAddr := keeper.do("keep", ann.do("open"))
	bob.do("open")
	cy.do("open")
	key := ann.do("create")
	ann.do("AddKeeper", keeperAddr)
	bob.do("join", ann.do("Invite"))
	b.rest(afterEdits)

	fmt.Printf("| %s pages | time, ms | the device's CPU, ms | sent, kB | received, kB | written, kB | all devices' CPU, ms | sent, kB | written, kB |\n", pages)
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|--:|--:|")
	b.row("create all pages", ann, afterMembers, "fill", pages)

	joined := b.row("join", cy, afterMembers, "join", ann.do("Invite"))
	history := must.Get(strconv.ParseFloat(cy.do("history"), 64))
	t.Logf("the commits have %.0f kB", history/1000)
	score.AtMost(joinMax).Check(t, "a newcomer receives, times the commits", joined[cy].received/history)

	typed := b.row(fmt.Sprint(keystrokes, " keystrokes"), ann, afterEdits, "type", "page1", strconv.Itoa(keystrokes))
	score.AtMost(keystrokeMax).Check(t, "all devices send for a keystroke, bytes", typed.sum().sent/keystrokes)
	for _, d := range []*device{bob, cy} {
		if got := d.do("length", "page1"); got != strconv.Itoa(textSize+keystrokes) {
			t.Errorf("%s has %s letters after the keystrokes", d.name, got)
		}
	}

	b.idle(bob)
	b.smallCalls(ann)
	b.call(ann, afterEdits, "Reapply", key)
	b.callsAfterAbsence(ann, bob)
	b.feedAndView(bob)
	b.row("load all pages", bob, atOnce, "list")
	t.Logf("the heap after that has %.0f MB", must.Get(strconv.ParseFloat(bob.do("heap"), 64))/1e6)

	export := filepath.Join(t.TempDir(), "export")
	b.call(ann, afterEdits, "Export", export)
	b.call(cy, afterMembers, "Leave")
	b.call(ann, afterMembers, "SetRole", bob.do("device"))
	erased := b.row("remove the keeper", ann, afterMembers, "Remove")
	b.print("the keeper's part of that", 0, erased[keeper], erased.sum())
	if kept := keeper.do("kept"); kept != "0" {
		t.Errorf("the removed keeper still has %s documents", kept)
	}
	b.call(ann, afterMembers, "AddKeeper", keeperAddr)
	b.call(bob, afterMembers, "TakeOver", ann.do("device"), key)
	b.call(ann, afterEdits, "Forget")
	b.call(bob, afterMembers, "InviteCard")
	b.call(bob, afterMembers, "AddDevice")

	cy.do("create")
	b.call(cy, afterEdits, "Import", export)

	for method := range reflect.TypeFor[*app.Workspace]().Methods() {
		isFree := slices.Contains([]string{"Close", "ID", "RecoveryKey", "Replica"}, method.Name)
		if !isFree && !b.timed[method.Name] {
			t.Errorf("Workspace.%s has no row", method.Name)
		}
	}
}

// callsAfterAbsence makes the calls that tidy up after a member who was offline.
func (b table) callsAfterAbsence(d, absent *device) {
	absent.do("online", "false")
	absent.do("CreateIn", "twin")
	absent.do("lose", "lost")
	b.call(d, afterEdits, "CreateIn", "twin")
	absent.do("online", "true")
	b.call(absent, afterEdits, "CatchUp")
	b.call(d, afterEdits, "Unlist", "lost")
	if twins := d.do("Twins"); twins != "1" {
		b.t.Errorf("%s has %s twins to merge", d.name, twins)
	}
	b.call(d, afterEdits, "Merge", "twin")
}

// feedAndView reads both for the first time, after an edit, and after a restart.
func (b table) feedAndView(d *device) {
	b.row("Changes of all pages", d, afterEdits, "Changes")
	b.row("OpenView for the first time", d, afterEdits, "OpenView")
	b.row("View.Read", d, atOnce, "rows")
	b.row("View.Watch of an edit", d, afterEdits, "watch rows")
	b.row("Watch of an edit", d, afterEdits, "Watch")
	b.row("Changes of one page", d, afterEdits, "Changes")
	b.row("restart", d, afterEdits, "restart")
	b.row("OpenView after that", d, afterEdits, "OpenView")
	b.call(d, afterEdits, "DeleteView")
}

// idle prints the average of a minute in which nothing happens.
func (b table) idle(d *device) {
	if *idleFlag == 0 {
		return
	}
	before := b.costs()
	time.Sleep(*idleFlag)
	all := b.costsSince(before)

	minute := func(c cost) cost {
		n := idleFlag.Minutes()
		return cost{time.Duration(float64(c.cpu) / n), c.sent / n, c.received / n, c.written / n}
	}
	b.print("an idle minute", time.Minute, minute(all[d]), minute(all.sum()))
}

// smallCalls makes the calls that change at most one page or entry.
func (b table) smallCalls(d *device) {
	for _, name := range strings.Fields(`Docs Members FormerMembers Title Trash Twins Pending VoidRemovals LostWork Ownership Settle
		Status WaitDelivered WaitKept Peers LateWork Unconfirmed Confirm OwnNewDocs WatchMembers`) {
		b.call(d, atOnce, name)
	}
	b.call(d, atOnce, "Creator", "page2")
	b.call(d, atOnce, "LoadIn", "page2")
	b.rest(afterEdits)

	b.call(d, afterEdits, "CopyIn", "page2")
	b.call(d, afterEdits, "Invite")
	b.call(d, afterEdits, "SetTitle", "Tracker")
	b.call(d, afterEdits, "SetName", "Ann")
	b.call(d, afterEdits, "Rename", "page2", "second")
	b.call(d, afterEdits, "Delete", "second")
	b.call(d, afterEdits, "Restore", "second")
	d.do("Delete", "second")
	b.call(d, afterEdits, "Purge", "second")
}
