//go:build campaign

package model

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	seedFlag   = flag.Int("model.seed", 1, "seed of the first run; each later run takes the next")
	stepsFlag  = flag.Int("model.steps", 300, "least number of steps in all runs together")
	scriptFlag = flag.String("model.script", "", "steps to run instead of generated ones")
	shrinkFlag = flag.Bool("model.shrink", false, "after a failure, search for fewer steps that fail alike")
)

// gcPercent trades memory for time: most garbage is the large, short-lived tables of databases.
const gcPercent = 400

func TestMain(m *testing.M) {
	debug.SetGCPercent(gcPercent)
	m.Run()
}

// TestModel runs generated scripts, each on new repos.
func TestModel(t *testing.T) {
	testbed.Long(t)
	r := newRunner(t)
	if *scriptFlag != "" {
		r.check(t, mustParse(t, *scriptFlag))
		return
	}
	began, steps := time.Now(), 0
	for seed := *seedFlag; steps < *stepsFlag; seed++ {
		if steps += r.check(t, scripts().Example(seed)); t.Failed() {
			t.Fatalf("the seed was %d", seed)
		}
		t.Logf("seed %d passed, %d steps so far", seed, steps)
	}
	t.Logf("%d steps, %.1f per second", steps, float64(steps)/time.Since(began).Seconds())
	for _, name := range slices.Sorted(maps.Keys(r.seen)) {
		t.Logf("%6d %s", r.seen[name], name)
	}
}

// TestStories runs the shortest steps of past failures, which no change of the table can shuffle away.
func TestStories(t *testing.T) {
	testbed.Long(t)
	r := newRunner(t)
	stories := []struct{ name, steps string }{
		{"second backup of a decayed repo", "owner add 0; owner backup; owner rot-leaf 0; owner add 2; owner backup"},
		{"shares and documents are restored", "owner share 0; owner edit; owner backup; owner recover; owner gc; holder get 0"},
		{"an archive restores nothing in public", "owner share 0; owner share 2; owner withdraw 2; owner archive; owner recover-tgz"},
		{"a receiver keeps a share private", "owner share 0; holder get 0; holder restart; holder browse 0"},
		{"sharing again revives no ticket", "owner share 0; owner withdraw 0; owner share 0; holder get-dead 0"},
		{"the issuer enforces expiry", "owner share-briefly 0; owner wait; owner share 0; holder get-dead 0"},
		{"an interrupted download stays", "owner add 0; holder interrupt 0; holder evict; holder gc; holder get 0"},
		{"an interrupted backup exposes nothing", "owner backup; owner share 0; owner backup-cut; owner open-backup"},
		{"a receiver's backup stays private", "owner share 0; holder get 0; holder backup; holder recover"},
		{"a pinned ticket is repaired", "owner share 0; holder get 0; holder pin 0; holder restart; holder rot-node 0; holder get 0"},
		{"a repaired pin is public again", "owner add 0; holder pin 0; owner share 0; owner rot-root 0; owner restart; owner verify"},
		{"a withdrawn ticket hides no public file", "owner share 1; holder interrupt 1; owner add 1; owner restart; owner withdraw 1; holder get 1"},
		{"a lost block of a share stays private", "owner share 7; owner add-unpinned 8; owner rot-leaf 7; owner gc; owner add 7; owner unpin 7"},
		{"a restored share turns private", "owner share-public 4; owner share 4; holder interrupt 4; owner backup; owner recover 1; owner withdraw 4"},
		{"decay in a segment that the backup has", "owner share 3; owner backup; owner rot-leaf 3; owner backup"},
		{"received tickets are restored", "owner share 6; holder evict; holder interrupt 6; owner add 6; holder backup; holder recover 1; holder pin 6"},
		{"a restored public download resumes", "owner add 2; holder interrupt 2; holder archive; holder recover-tar; holder get 2"},
		{"a share repairs a decayed node", "owner add 6; owner unpin 6; owner rot-node 6; owner share 7"},
		{"a killed share stays private", "owner share-kill 8; owner backup; owner open-backup"},
		{"a killed restore is completed", "owner add 2; owner share 0; holder pin 2; holder interrupt 0; holder backup; holder recover-kill; holder get 0"},
		{"MFS outlasts a kill and merges at a restore", "owner mfs-write; owner kill; owner evict; owner backup; owner mfs-remove; owner mfs-write; owner restore; owner mfs-move; owner gc; owner share 0; owner mfs-link-private 0"},
		{"MFS is readable from a cut backup", "owner mfs-write; owner backup; owner mfs-write; owner backup-cut; owner open-backup; owner verify"},
		{"MFS is readable after a killed restore", "owner add 0; owner mfs-write; owner mfs-write; owner backup; owner recover-kill; owner mfs-remove"},
		{"the RPC's writes outlast a kill and an eviction", "owner rpc-add 9; owner kill; owner share 2; owner rpc-put-evict-pin 3; owner gc; owner unpin 3; owner rpc-probe 2"},
		{"a direct pin keeps one block, and publishes no other", "owner share 0; owner rpc-pin-direct 0; owner rpc-pin-direct 4; owner kill; owner gc; owner verify; owner backup; owner rpc-unpin-direct; owner restore; owner evict; owner archive; owner recover-tar; owner gc"},
		{"a folder is shared", "owner share 9; holder interrupt 9; holder gc; holder get 9; owner add 0; stranger fetch 0"},
		{"content that became public stays so", "owner share 0; owner withdraw 0; holder get-dead 0; owner add 0; holder evict; holder interrupt 0; holder restart; holder get 0"},
		{"a download by two routes is kept", "owner share 0; holder get 0; owner add 9; holder evict; holder interrupt 9; holder gc"},
		{"a killed restore hides no public file", "owner add 6; holder pin 6; owner rot-leaf 6; owner add 2; owner backup; owner recover-kill 1; owner pin 6"},
		{"a cut backup hides no public file", "holder backup; owner add 2; holder interrupt 2; holder backup-cut; holder recover; holder get 2"},
		{"a share repairs a pin", "owner share 9; owner share 3; owner add 0; owner rot-leaf 0; owner withdraw 3; owner backup; owner withdraw 9; owner gc; owner share-public 1; owner share 1; owner share-briefly 9"},
		{"a public share ends", "owner share 0; holder interrupt-kill 0; owner share-public 9; owner withdraw 9"},
		{"a ticket hides no lost block of a pin", "owner add 1; owner share-briefly 1; owner wait; holder pin 1; holder rot-leaf 1; holder get-dead 1; holder verify"},
		{"members and devices come and go", "owner invite-remove; owner link-unlink; owner backup; owner recover-owner; owner kill; owner link-unlink; owner restore; owner recover; owner recover-owner; owner gc; holder link-unlink"},
		{"a workspace outlives its repo", "owner workspace-visit; owner backup; owner workspace-kill; owner gc; owner recover; owner link-unlink; owner workspace-visit; owner archive; owner recover-tar; owner restore; owner workspace-kill"},
		{"a deleted page returns, and then goes", "owner workspace-trash; holder workspace-trash"},
		{"pages are merged, imported and copied", "owner workspace-merge; owner workspace-import"},
		{"a writer leaves, and a founder hands over", "owner workspace-leave; owner workspace-take-over"},
		{"attachments are kept and restored", "owner attach; owner kill; owner evict; holder get-attachment 0; holder gc; holder backup; holder recover; owner backup; owner forget-attachment 0; owner gc; owner get-attachment 0; owner open-backup; owner verify"},
		{"a keeper follows a compaction and a rollback", "owner attach; owner keep 0; owner backup; owner compact 0; owner recover; owner keep 0; owner unkeep 0"},
		{"a compacted document is backed up", "owner attach; owner archive; owner compact 0; owner compact-team; owner gc; owner backup; owner restore-tar; owner recover; owner gc; holder get-attachment 0; owner recover-tar; owner restore; owner compact 0; owner invite-remove"},
		{"restored devices serve and sync", "owner restored-serves"},
		{"a lost laptop costs no work", "owner lose-laptop; owner lose-laptop-unheard"},
		{"a keeper is killed during a transfer", "owner keeper-kill"},
		{"one of two keepers is down", "owner keeper-down"},
		{"a read outlasts its connection", "owner attachment-drop"},
		{"a crowd outlasts a collection, an outage and a kill", "owner crowd"},
		{"attachments are fetched unasked", "owner attachment-fetch-all"},
		{"two ended tickets hide no public file", "owner share 1; holder get 1; owner add 1; owner restart; owner withdraw 1; owner archive; owner share 0; owner share-briefly 1; holder get 1; owner recover-tar; holder get-dead 0; holder pin 1"},
		{"a web link lives as long as its ticket", "owner share-web 9; holder visit 9; owner backup; owner recover; owner kill; holder gc; holder visit 9; owner withdraw 9; owner restore; holder visit 9"},
		{"a web link mixes no versions", "owner share-live-web 0"},
		{"a ticket opens one share", "owner share 0; owner share 2; holder get-foreign 0"},
		{"edits stay among members", "owner edit; holder edit; owner kill; owner edit"},
		{"a name outlives its repo", "owner gen-key; owner backup; owner publish-name 0; owner publish-name 1; owner publish-name 1; owner recover; owner publish-name-kill 1; owner publish-name-kill 0; owner open-backup; owner publish-name-kill 1; owner remove-key; owner restore; owner publish-name 1"},
		{"a live share outlives its repo, and not its ticket", "owner share-live 8; owner backup; holder follow 8; owner recover; owner gc; holder follow 8; holder get 8; holder kill; owner withdraw 8; owner restore; holder get-dead 8"},
		{"a sender baits the receiver's own files", "holder get-bait"},
		{"a share ends beside a damaged one", "owner share 7; owner rot-root 7; owner restart; holder get-bait"},
		{"a backup keeps a split history", "owner attach; owner archive; owner compact 0; owner backup; owner recover-tar; owner keep 0; owner backup"},
		{"a download to files and repo stays private", "owner share 9; holder get-to-both 9; holder backup; holder recover; holder evict; holder get-to-both 9; holder gc"},
		{"a new ticket brings a pin's lost leaf", "owner share-briefly 1; holder get 1; holder pin 1; owner wait; holder rot-leaf 1; holder backup; holder evict; owner share 1; holder get 1; holder unpin 1"},
		{"a new ticket brings a pin's lost node", "owner share-briefly 1; holder get 1; holder pin 1; owner wait; holder rot-node 1; holder backup; holder evict; holder restart; owner share 1; holder get-to-both 1"},
		{"a pin survives", "owner add 0; owner add 1; owner unpin 1; owner kill; owner evict; stranger fetch 0"},
	}
	ran := 0
	for _, story := range stories {
		t.Run(story.name, func(t *testing.T) {
			ran++
			s := mustParse(t, story.steps)
			if done := r.check(t, s); !t.Failed() && done != len(s) {
				t.Errorf("%d of %d steps applied", done, len(s))
			}
		})
	}
	for _, event := range []string{seenEviction, seenPartial, seenTopic, seenRecord, seenRefusal, seenUnissued} {
		if r.seen[event] == 0 && ran == len(stories) {
			t.Errorf("no story got as far as this, so a check has lost its subject: %s", event)
		}
	}
}

func mustParse(t *testing.T, text string) script {
	t.Helper()
	s, err := parseScript(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// runner holds what runs have in common.
type runner struct {
	*library
	filler string         // see evict
	seen   map[string]int // operations and events, by name
}

func newRunner(t *testing.T) *runner {
	l, err := newLibrary(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return &runner{library: l, filler: writeFiller(t), seen: make(map[string]int)}
}

// check runs a script, reports its failure, and returns how many steps applied.
func (r *runner) check(t *testing.T, s script) int {
	done, v := r.run(t, s)
	if v == nil {
		return len(done)
	}
	if *shrinkFlag {
		shrink(done, func(s script) bool {
			fewer, again := r.run(t, s)
			if again == nil || again.invariant != v.invariant {
				return false
			}
			done, v = fewer, again
			return true
		})
	}
	t.Errorf("step %d violates %q: %s\nreplay:\n\tgo test -tags campaign ./testground/internal/campaign/model -run TestModel -model.shrink -model.script '%s'",
		len(done), v.invariant, v.detail, done)
	return len(done)
}

// run returns the steps that applied, up to the first violation.
func (r *runner) run(t *testing.T, s script) (done script, v *violation) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, r)
		defer w.close()
		defer func() {
			p := recover()
			if v, _ = p.(*violation); p != nil && v == nil {
				t.Logf("panic after: %s", done)
				panic(p)
			}
		}()
		w.start()
		for _, step := range s {
			m := w.member(step.actor)
			f, ok := w.choose(m, step)
			if !ok {
				continue
			}
			step.file = f.index
			done = append(done, step)
			r.seen[step.op.name]++
			step.op.run(m, f)
			w.checkInvariants()
		}
	})
	return done, v
}
