package catalog

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// says is a step that prints a word, and fails one that fails. Go is the one program that every machine has.
func says(word string) step { return command("go env GOFLAGS").with("GOFLAGS=-tags=" + word) }
func fails() step           { return command("go nothing") }

// play returns the words that the steps have printed, and the summary.
func play(ctx context.Context, b batch, campaigns ...campaign) (words []string, summary string, err error) {
	var out bytes.Buffer
	b.out, b.errs = &out, &out
	err = b.runAll(ctx, campaigns)
	for line := range strings.Lines(out.String()) {
		if word, ok := strings.CutPrefix(line, "-tags="); ok {
			words = append(words, strings.TrimSpace(word))
		}
	}
	_, summary, _ = strings.Cut(out.String(), " size, ")
	return words, strings.Join(strings.Fields(summary), " "), err
}

func TestABatchGoesOnAfterFailures(t *testing.T) {
	words, summary, err := play(t.Context(), batch{settings: settings{first: 7}},
		campaign{name: "step", steps: []step{fails(), says("next")}},
		campaign{name: "setup", setup: []step{fails()}, steps: []step{says("unprepared")}, cleanup: []step{says("cleanup")}},
		campaign{name: "need", needs: []need{program("no-such-program", "its-package")}, steps: []step{says("unequipped")}},
		campaign{name: "good", steps: []step{says("good")}},
	)
	if want := []string{"next", "cleanup", "good"}; !slices.Equal(words, want) {
		t.Errorf("the steps say %q, want %q", words, want)
	}
	if want := "3 of 4 campaigns did not pass: step, setup, need"; err == nil || err.Error() != want {
		t.Errorf("the batch ends with %v, want %s", err, want)
	}
	for _, want := range []string{
		"-seed 7", "FAILED with exit status 2: go nothing",
		"not run: this machine lacks no-such-program; on Debian: apt-get install its-package", "s passed",
	} {
		if !strings.Contains(summary, want) {
			t.Errorf("the summary lacks %q: %s", want, summary)
		}
	}
}

func TestAnInterruptedBatchFails(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupts := need{isMet: func() bool { interrupt(); return true }}
	words, _, err := play(ctx, batch{},
		campaign{name: "first", needs: []need{interrupts}, steps: []step{says("step")}, cleanup: []step{says("cleanup")}},
		campaign{name: "second", cleanup: []step{says("second")}},
	)
	if !slices.Equal(words, []string{"cleanup"}) || err == nil || !strings.HasPrefix(err.Error(), "2 of 2") {
		t.Errorf("the steps say %q and end with %v, want only the cleanup, and no campaign passed", words, err)
	}
}

func TestADryBatchRunsNothing(t *testing.T) {
	words, summary, err := play(t.Context(), batch{dry: true}, campaign{needs: programs("no-such-program"), steps: []step{says("step"), fails()}})
	if len(words) > 0 || summary != "" || err != nil {
		t.Errorf("the steps say %q, and end with %q and %v; want nothing", words, summary, err)
	}
}

func TestChoose(t *testing.T) {
	all := []campaign{{name: "a", nightly: true}, {name: "b"}, {name: "c", nightly: true}, {name: "d"}}
	var names string
	for _, c := range must.Get(choose(all, []string{"c", "b", nightly})) {
		names += c.name
	}
	if names != "cba" {
		t.Errorf("the choice is %s, want cba", names)
	}
	if _, err := choose(all, []string{"a", "nighty"}); err == nil || !strings.Contains(err.Error(), "did you mean nightly?") {
		t.Errorf("a wrong name gives %v, want a suggestion", err)
	}
}

func TestAStepPrintsAsALineForAShell(t *testing.T) {
	s := goTest("-C dir -run ^A$", "", "-x=it's here").with(quickTests, "CC=a b")
	const want = `P2PNODE_LONG=0 CC='a b' go test -C dir -tags=campaign -count=1 -run '^A$' '-x=it'\''s here'`
	if s.String() != want {
		t.Errorf("the step prints\n%s, want\n%s", s, want)
	}
}
