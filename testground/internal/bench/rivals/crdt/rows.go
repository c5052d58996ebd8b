package main

import (
	"fmt"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

// typed are the traces that one person has typed.
var typed = []string{"rustcode", "sveltecomponent", "friendsforever_flat"}

// concurrent is a trace by two who typed at the same time.
const concurrent = "friendsforever.concurrent"

// measures are the rows of the table, and then some.
func (v *versus) measures() []*measure {
	var list []*measure
	for _, f := range []func(string) *measure{v.apply, v.load, v.history} {
		for _, trace := range typed {
			list = append(list, f(trace))
		}
	}
	list = append(list, v.merge())
	for _, f := range []func(string) *measure{v.bytes, v.heap} {
		for _, trace := range typed {
			list = append(list, f(trace))
		}
	}
	list = append(list, v.catchUp())
	for _, durable := range []bool{true, false} {
		for _, writers := range []int{1, 64} {
			list = append(list, v.put(writers, durable))
		}
	}
	list = append(list, v.richTexts()...)
	list = append(list, v.chats()...)
	return append(list, v.scales()...)
}

// rivals are the libraries in Node.js at one task.
func (v *versus) rivals(task, trace string, value func(result) float64, names ...string) []way {
	library := map[string]string{loro: "loro", yjs: "yjs", yjs2: "yjs2", automerge: "automerge"}
	var ways []way
	for _, n := range names {
		ways = append(ways, way{n, v.theirs(library[n], task, v.trace(trace)), value})
	}
	return ways
}

func (v *versus) apply(trace string) *measure {
	return &measure{
		name: "apply " + trace, what: "type " + trace + ", one transaction per edit", unit: "ms", text: v.trace(trace),
		ways: append([]way{
			{ours, v.own("apply", v.trace(trace)), milliseconds},
			{oursOnDisk, v.own("persist", v.trace(trace)), milliseconds},
		}, v.rivals("apply", trace, milliseconds, loro, yjs, automerge)...),
		targets: []target{
			{"in memory", ours, loro, score.AtMost(0.25).Times()},
			{"signed, and on disk", oursOnDisk, loro, score.AtMost(1).Times()},
		},
	}
}

func (v *versus) load(trace string) *measure {
	return &measure{
		name: "load " + trace, what: "load " + trace + ", to its text", unit: "ms", text: v.trace(trace),
		ways: append([]way{{ours, v.own("load", v.trace(trace)), milliseconds}},
			v.rivals("load", trace, milliseconds, loro, yjs, yjs2, automerge)...),
		targets: []target{{"", ours, loro, score.AtMost(0.5).Times()}},
	}
}

func (v *versus) history(trace string) *measure {
	return &measure{
		name: "history " + trace, what: "import the history of " + trace + " into an empty document", unit: "ms", text: v.trace(trace),
		ways: append([]way{{ours, v.own("history", v.trace(trace)), milliseconds}},
			v.rivals("history", trace, milliseconds, loro, yjs, yjs2, automerge)...),
		targets: []target{{"", ours, loro, score.AtMost(0.5).Times()}},
	}
}

func (v *versus) merge() *measure {
	return &measure{
		name: "merge " + concurrent, what: "merge two authors' concurrent edits", unit: "ms", text: v.trace(concurrent),
		ways: append([]way{{ours, v.own("history", v.trace(concurrent)), milliseconds}},
			v.rivals("history", concurrent, milliseconds, loro, yjs, yjs2)...),
		targets: []target{{"", ours, yjs, score.AtMost(2).Times()}, {"", ours, loro, score.AtMost(1).Times()}},
	}
}

func (v *versus) bytes(trace string) *measure {
	save := v.own("save", v.trace(trace))
	return &measure{
		name: "bytes " + trace, what: "bytes of " + trace + " with its history", unit: "kB", text: v.trace(trace), once: true,
		ways: append([]way{
			{ours, save, kilobytes},
			{oursOnDisk, save, func(r result) float64 { return float64(r.Disk) / 1e3 }},
			{oursFine, save, func(r result) float64 { return float64(r.Fine) / 1e3 }},
		}, v.rivals("save", trace, kilobytes, loro, yjs, yjs2, automerge)...),
		targets: []target{
			{"as one bundle", ours, automerge, score.AtMost(1.2).Times()},
			{"in the database", oursOnDisk, automerge, score.AtMost(1.2).Times()},
			{"one commit per edit, as one bundle", oursFine, automerge, score.AtMost(1.2).Times()},
		},
	}
}

func (v *versus) heap(trace string) *measure {
	m := &measure{
		name: "heap " + trace, what: "memory of " + trace + ", loaded", unit: "kB", text: v.trace(trace),
		ways: append([]way{
			{oursAlone, v.own("alone", v.trace(trace)), heap},
			{ours, v.own("heap", v.trace(trace)), heap},
		}, v.rivals("heap", trace, heap, yjs, yjs2)...),
		targets: []target{
			{"the document alone", oursAlone, yjs, score.AtMost(0.1).Times()},
			{"with its database", ours, yjs, score.AtMost(0.1).Times()},
		},
	}
	m.ways = append(m.ways, v.rivals("heap", trace, rss, loro, automerge)...)
	return m
}

func (v *versus) catchUp() *measure {
	return &measure{
		name: "catch up", what: fmt.Sprintf("catch up with %d commits, %s away", catchUpCommits, catchUpRTT), unit: "s",
		ways: []way{
			{ours, v.own("catchup", ours), seconds},
			{goDSCRDT, v.own("catchup", goDSCRDT), seconds},
		},
		targets: []target{{"", ours, goDSCRDT, score.AtMost(1.0 / 50).Times()}},
	}
}

func (v *versus) put(writers int, durable bool) *measure {
	how := "put, not synced"
	if durable {
		how = "put, synced"
	}
	of := func(who, name string, writers, batch int) way {
		return way{name, v.own("put", puts{who, writers, batch, durable}.String()), rate}
	}
	m := &measure{
		name: fmt.Sprintf("%s, %d", how, writers), what: fmt.Sprintf("%s, writers: %d", how, writers), unit: "puts/s",
		ways:    []way{of(ours, ours, writers, 1), of(goDSCRDT, goDSCRDT, writers, 1)},
		targets: []target{{"", ours, goDSCRDT, score.AtLeast(2).Times()}},
	}
	if writers > 1 { // who has so many may have them take turns, or collect what they put
		m.ways = append(m.ways, of(goDSCRDT, goDSCRDT+" (in turn)", 1, 1), of(goDSCRDT, goDSCRDT+" (batches)", 1, writers))
	}
	return m
}
