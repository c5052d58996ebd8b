package main

import (
	"fmt"
	"strconv"

	"github.com/dustin/go-humanize"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	keysMax = 1_000_000
	// growthMax is the goal for the processor time of ten times the keys.
	growthMax = 12
)

// scales are the rows that compare p2pnode with itself, or with a fixed time.
func (v *versus) scales() (list []*measure) {
	for _, n := range []int{keysMax / 10, keysMax} {
		list = append(list, v.growth("fill", "put", n), v.growth("load", "load", n), v.growth("history", "catch up with", n))
	}
	million := keysPrefix + strconv.Itoa(keysMax)
	const paste, used, few = "sveltecomponent", "heap", "100 cards"
	return append(list, &measure{
		name: "scale undo", what: "first undo after a restart, among 1,000,000 keys", unit: "ms",
		ways:    []way{{ours, v.own("undo", million), milliseconds}},
		targets: []target{{"", ours, "", score.AtMost(1000)}},
	}, &measure{
		name: "scale budget", what: "memory that the budget counts for 1,000,000 keys", unit: "kB", once: true,
		ways:    []way{{ours, v.own("heap", million), kilobytes}, {used, v.own("heap", million), heap}},
		targets: []target{{"", ours, used, score.AtLeast(0.9).Times()}},
	}, &measure{
		name: "app paste", what: "paste 2 MiB into an `app.Text`, on disk", unit: "ms", text: v.trace(paste),
		ways:    []way{{ours, v.own("paste", v.trace(paste)), milliseconds}},
		targets: []target{{"", ours, "", score.AtMost(100)}},
	}, &measure{
		name: "app board", what: "one edit in a board of 10,000 cards, on disk", unit: "ms",
		ways:    []way{{ours, v.own("board", "10000"), milliseconds}, {few, v.own("board", "100"), milliseconds}},
		targets: []target{{"", ours, few, score.AtMost(1.25).Times()}},
	})
}

// growth compares a task on n keys with the same on a tenth.
func (v *versus) growth(task, verb string, n int) *measure {
	tenth := humanize.Comma(int64(n/10)) + " keys"
	of := func(who string, n int) way { return way{who, v.own(task, keysPrefix+strconv.Itoa(n)), milliseconds} }
	what := fmt.Sprintf("%s %s keys", verb, humanize.Comma(int64(n)))
	return &measure{
		name: "scale " + what, what: what + ": processor time", unit: "ms",
		ways:    []way{of(ours, n), of(tenth, n/10)},
		targets: []target{{"", ours, tenth, score.AtMost(growthMax).Times()}},
	}
}
