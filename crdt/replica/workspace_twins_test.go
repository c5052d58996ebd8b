package replica_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// jot puts a word at the start of a text and a list, and counts it.
func jot(word string) func(*crdt.Tx) {
	return func(tx *crdt.Tx) {
		tx.Text("text").Insert(0, word)
		tx.List("list").Insert(0, word)
		tx.Counter("count").Add(1)
	}
}

func online(people ...*person) {
	for _, p := range people {
		p.SetOnline(true)
	}
	moment()
}

// twins has people create "today" while apart, and returns the IDs in order. The page has "a", the next "b", and so on.
func (o *firm) twins(people ...*person) (ids []string) {
	offline(people...)
	var docs []*replica.Doc
	for _, p := range people {
		docs = append(docs, must.Get(p.acme().Create(o.ctx, "today")))
	}
	slices.SortFunc(docs, func(a, b *replica.Doc) int { return a.ID().Compare(b.ID()) })
	for i, d := range docs {
		edit(o.t, d, jot(string(rune('a'+i))))
		ids = append(ids, d.ID().String())
	}
	online(people...)
	return ids
}

// merges checks the page after a merge, and the number of conflicts. A slash stands for the end of a line.
func (p *person) merges(want string) {
	p.l.t.Helper()
	merged := must.Get(p.acme().Merge(p.l.ctx, "today"))
	v := view(p.l.t, p.open("acme/today"))
	got := fmt.Sprintf("%v %v %v, %d conflicts", v["text"], v["list"], v["count"], len(merged.Conflicts))
	if got = strings.ReplaceAll(got, "\n", "/"); got != want {
		p.l.t.Errorf("the merge gives %q, want %q", got, want)
	}
	p.hasTwins(0)
}

func (p *person) hasTwins(want int) {
	p.l.t.Helper()
	if twins := must.Get(p.acme().Twins(p.l.ctx)); len(twins) != want {
		p.l.t.Errorf("the twins are %v, want %d", twins, want)
	}
}

func TestTwinsAreMergedByAllAtOnce(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		o.twins(o.ann, o.bob)
		offline(o.ann, o.bob, o.cem)
		for _, p := range []*person{o.ann, o.bob, o.cem} {
			p.hasTwins(1)
			p.merges("b/a [b a] 2, 0 conflicts")
		}
		online(o.ann, o.bob, o.cem)
		o.cem.hasTwins(0)
		o.cem.merges("b/a [b a] 2, 0 conflicts")
		o.cem.lists("[plan today] []")
	})
}

func TestTwinsLeaveARepeatedMergeToItsCorrection(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		edit(t, o.cem.open(ids[0]), set("seen", true))
		offline(o.ann, o.bob, o.cem)
		for _, p := range []*person{o.ann, o.bob} {
			p.merges("b/a [b a] 2, 0 conflicts")
			p.carry(ids[0], o.cem)
		}
		must.Get(o.cem.acme().Merge(o.ctx, "today"))
		if text := view(t, o.cem.open(ids[0]))["text"]; text != "b\na" {
			t.Errorf("while the authors of the merges are away, the page has %q", text)
		}

		online(o.ann, o.bob, o.cem)
		if count := view(t, o.cem.open(ids[0]))["count"]; count != int64(2) {
			t.Errorf("the page counts %v, want 2", count)
		}
		o.cem.hasTwins(0)
	})
}

func TestTwinsArePutRightWhileTheirMergersAreAway(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		offline(o.ann, o.bob, o.cem)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		edit(t, o.bob.open(ids[1]), jot("x"))
		o.bob.merges("xb/a [x b a] 3, 0 conflicts")
		o.ann.carry(ids[0], o.cem)
		o.bob.carry(ids[0], o.cem)
		moment() // the twin arrives only after Cem's first try
		o.bob.carry(ids[1], o.cem)
		moment()
		v := view(t, o.cem.open(ids[0]))
		if got := fmt.Sprintf("%q %v %v", v["text"], v["list"], v["count"]); got != `"xb\na" [x b a] 3` {
			t.Errorf("the page has %s", got)
		}

		online(o.ann, o.bob, o.cem)
		o.ann.hasTwins(0)
		o.ann.merges("xb/a [x b a] 3, 0 conflicts")
	})
}

func TestTwinsAreCorrectedAfterAHold(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		page := o.twins(o.ann, o.bob)[0]
		offline(o.ann, o.bob, o.cem)
		must.Get(o.ann.acme().Index().InviteCard(o.ctx, deviceOf(9, 9), commit.Read))
		must.Get(o.ann.acme().Settle(o.ctx, replica.SettleOptions{}))
		for _, p := range []*person{o.bob, o.cem} {
			p.merges("b/a [b a] 2, 0 conflicts")
			o.ann.carry(page, p) // ahead of the index, so it is held
		}
		o.bob.carry(page, o.cem)
		o.cem.carry(page, o.bob)

		o.ann.carry("acme", o.bob)
		o.ann.carry("acme", o.cem)
		time.Sleep(time.Minute)
		o.bob.carry(page, o.ann)
		o.cem.carry(page, o.ann)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
	})
}

func TestTwinsTakeLateEdits(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		refuses(t, "a reader's merge", failure(o.cem.acme().Merge(o.ctx, "today")), crdt.ErrRole)
		offline(o.bob)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		time.Sleep(2 * trashTime)
		edit(t, o.bob.open(ids[1]), jot("x"))
		online(o.bob)
		o.cem.hasTwins(1)
		o.ann.merges("xb/a [x b a] 3, 0 conflicts")

		edit(t, o.ann.open(ids[0]), func(tx *crdt.Tx) { tx.Text("text").Insert(1, "!") })
		edit(t, o.ann.open(ids[1]), jot("y"))
		o.ann.merges("yx!b/a [y x b a] 4, 0 conflicts")
	})
}

func TestTwinsOfDifferentVersionsLoseNothing(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		offline(o.ann, o.bob)
		edit(t, o.ann.open(ids[1]), jot("x"))
		edit(t, o.bob.open(ids[1]), jot("y"))
		o.ann.merges("xb/a [x b a] 3, 0 conflicts")
		o.bob.merges("yb/a [y b a] 3, 0 conflicts")
		o.bob.carry(ids[0], o.ann)
		refuses(t, "a twin that lacks the merged version", failure(o.ann.acme().Merge(o.ctx, "today")), crdt.ErrMissing)
		refuses(t, "an unknown name while offline", failure(o.ann.acme().Merge(o.ctx, "tomorrow")), replica.ErrOffline)

		online(o.ann, o.bob)
		moment()
		o.ann.hasTwins(0) // the device whose merge has lost has merged again
		twin := view(t, o.ann.open(ids[1]))
		list := append(twin["list"].([]any), "a")
		o.cem.merges(fmt.Sprintf("%v/a %v 4, 0 conflicts", twin["text"], list))
	})
}

func TestTwinsKeepTheEditsOfAMergeThatLoses(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		edit(t, o.ann.open(ids[1]), func(tx *crdt.Tx) { tx.Text("text").Insert(1, " buy milk"); tx.Set("old", 1) })
		moment()
		offline(o.ann, o.bob, o.cem)
		edit(t, o.bob.open(ids[1]), func(tx *crdt.Tx) { tx.Text("text").Insert(0, "more\n"); tx.Remove("old") })
		o.ann.merges("b buy milk/a [b a] 2, 0 conflicts")
		o.bob.merges("more/b buy milk/a [b a] 2, 0 conflicts")
		edit(t, o.ann.open(ids[0]), func(tx *crdt.Tx) { tx.Text("text").Insert(6, "oat "); tx.Text("text").Delete(0, 2) })

		online(o.ann, o.bob, o.cem)
		moment()
		o.cem.hasTwins(0)
		o.cem.merges("more/buy oat milk/a [b a] 2, 0 conflicts")
		if old, ok := view(t, o.cem.open(ids[0]))["old"]; ok {
			t.Errorf("the page keeps %v, which the twin has removed", old)
		}
	})
}

func TestATwinOfTwoPagesCountsOnce(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob, o.cem)
		offline(o.bob)
		name := func(id, name string) { o.bob.forge(func(tx *crdt.Tx) { tx.Map("docs").Map(id).Set("name", name) }) }
		name(ids[0], "aside")
		o.bob.merges("c/b [c b] 2, 0 conflicts")
		o.bob.forge(func(tx *crdt.Tx) { tx.Map("docs").Map(ids[2]).Remove("merged") })
		name(ids[0], "today")
		name(ids[1], "aside")
		o.bob.merges("c/a [c a] 2, 0 conflicts")

		name(ids[1], "today")
		o.bob.merges("c/b/a [c b a] 3, 0 conflicts")
	})
}

func TestATwinOfTwoTwinsCountsOnce(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		var ids []string
		for i := range 4 {
			ids = append(ids, must.Get(o.bob.acme().Create(o.ctx, fmt.Sprint(i))).ID().String())
		}
		slices.SortFunc(ids, func(a, b string) int { return o.bob.open(a).ID().Compare(o.bob.open(b).ID()) })
		for i, id := range ids {
			edit(t, o.bob.open(id), jot(string(rune('a'+i))))
		}
		offline(o.bob)
		mergeOnly := func(want string, docs ...int) {
			o.bob.forge(func(tx *crdt.Tx) {
				for i, id := range ids {
					tx.Map("docs").Map(id).Remove("merged")
					tx.Map("docs").Map(id).Set("name", fmt.Sprint(i))
				}
				for _, i := range docs {
					tx.Map("docs").Map(ids[i]).Set("name", "today")
				}
			})
			o.bob.merges(want)
		}
		mergeOnly("d/b [d b] 2, 0 conflicts", 1, 3)
		edit(t, o.bob.open(ids[3]), jot("x"))
		mergeOnly("xd/c [x d c] 3, 0 conflicts", 2, 3)
		mergeOnly("xd/c/b/a [x d c b a] 5, 0 conflicts", 0, 1, 2, 3)
	})
}

// Members edit the twins and merge them while they are apart, in random order. Each word must end up in the page once.
func TestTwinsMergeOnceInRandomHistories(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inFirm(t, commit.Write, func(t *testing.T, o *firm) { mergeAtRandom(t, o, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func mergeAtRandom(t *testing.T, o *firm, rng *rand.Rand) {
	people := []*person{o.ann, o.bob, o.cem}
	ids := o.twins(people...)
	want := []string{"a", "b", "c"}
	for round := range 3 {
		offline(people...)
		for step := range 8 {
			p := people[rng.IntN(len(people))]
			if rng.IntN(2) == 0 {
				must.Get(p.acme().Merge(o.ctx, "today"))
				continue
			}
			word := fmt.Sprintf("w%d%d", round, step)
			want = append(want, word)
			edit(t, p.open(ids[rng.IntN(len(ids))]), func(tx *crdt.Tx) {
				tx.Text("text").Insert(0, word+"\n")
				tx.List("list").Insert(0, word)
				tx.Counter("count").Add(1)
			})
		}
		online(people...)
		moment()
	}

	must.Get(o.ann.acme().Merge(o.ctx, "today"))
	moment()
	for _, p := range people {
		v := view(t, p.open(ids[0]))
		lines := slices.Sorted(strings.SplitSeq(v["text"].(string), "\n"))
		items := slices.Sorted(strings.FieldsSeq(strings.Trim(fmt.Sprint(v["list"]), "[]")))
		if !slices.Equal(lines, want) || !slices.Equal(items, want) || v["count"] != int64(len(want)) {
			t.Fatalf("the page has %q, %v and %v, want %v", v["text"], v["list"], v["count"], want)
		}
	}
}

func TestTwinsAreMergedInAChain(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob, o.cem)
		offline(o.bob)
		o.expect("rename", o.bob.acme().Rename(o.ctx, ids[0], "aside"), nil)
		o.bob.merges("c/b [c b] 2, 0 conflicts")
		edit(t, o.bob.open(ids[2]), jot("x"))
		o.bob.forge(func(tx *crdt.Tx) { tx.Map("docs").Map(ids[0]).Set("name", "today") })
		o.bob.merges("xc/b/a [x c b a] 4, 0 conflicts")
		if got := view(t, o.bob.open(ids[1]))["text"]; got != "xc\nb" {
			t.Errorf("the twin in the middle has %q, want the last one's change too", got)
		}
	})
}

func TestTwinsOutlastACrashAndAVoidMerge(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		offline(o.ann, o.bob, o.cem)
		o.cem.merges("b/a [b a] 2, 0 conflicts")
		o.cem.carry(ids[0], o.bob) // the page without the index, as after a crash between the two writes
		o.bob.hasTwins(1)
		o.bob.merges("b/a [b a] 2, 0 conflicts")

		cut := must.Get(o.ann.acme().Index().Heads(o.ctx)) // otherwise Bob would repeat the merge
		must.Get(o.ann.acme().Index().Remove(o.ctx, o.cem.Author(), replica.RemoveOptions{Cut: cut}))
		online(o.ann, o.bob)
		o.ann.hasTwins(1)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
	})
}

func TestTwinsOutlastACompaction(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		twin := o.ann.open(o.twins(o.ann, o.bob)[1])
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		for range 16 {
			edit(t, twin, set("filler", 1))
		}
		edit(t, twin, func(tx *crdt.Tx) { tx.Remove("filler") })
		must.Get(twin.CompactNow(o.ctx))
		moment()
		if must.Get(twin.CompactNow(o.ctx)).Forgotten == 0 {
			t.Fatal("the twin has kept its history")
		}

		o.ann.hasTwins(0)
		edit(t, twin, jot("x"))
		o.ann.merges("xb/b/a [x b a] 3, 0 conflicts")
	})
}

func TestTwinsFollowTheirPageThroughTheTrash(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		o.twins(o.ann, o.bob)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		o.ann.discard("today")
		o.ann.lists("[plan] [today today]")
		must.Get(o.ann.acme().Restore(o.ctx, "today"))
		o.ann.lists("[plan today] []")
	})
}

func TestTwinsEndWithTheirPage(t *testing.T) {
	ends := map[string]func(o *firm){
		"purge":  func(o *firm) { o.expect("purge", o.ann.acme().Purge(o.ctx, "today"), nil); moment() },
		"expiry": func(*firm) { time.Sleep(2 * trashTime) }, // of virtual time
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			inFirm(t, commit.Write, func(t *testing.T, o *firm) {
				o.twins(o.ann, o.bob, o.cem)
				must.Get(o.ann.acme().Merge(o.ctx, "today"))
				moment()
				o.ann.discard("today")
				end(o)
				for i, p := range []*person{o.ann, o.bob, o.cem, o.keeper} {
					if n := len(p.Docs()); n != 2 {
						t.Errorf("device %d has %d documents, want the index and the plan", i, n)
					}
				}
			})
		})
	}
}

func TestPurgeOfAPageLeavesARestoredTwin(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		o.ann.discard("today")
		must.Get(o.ann.acme().Restore(o.ctx, ids[1]))
		o.expect("purge", o.ann.acme().Purge(o.ctx, ids[0]), nil)
		moment()
		o.bob.lists("[plan today] []")
		o.bob.merges("b [b] 1, 0 conflicts")
	})
}

func TestPurgeOfASparedPageLeavesItsSparedTwin(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		moment()
		offline(o.bob)
		for _, id := range ids {
			edit(t, o.bob.open(id), set("v", "Bob's"))
		}
		o.ann.discard("today")
		o.expect("purge both by ID", o.ann.acme().Purge(o.ctx, ids...), nil)
		online(o.bob)
		o.bob.lists("[plan] [today today]")

		o.expect("discard", o.bob.acme().Purge(o.ctx, "today"), nil)
		o.bob.lists("[plan] [today]")
	})
}

func TestTwinsReturnIfTheirPageIsDeletedMeanwhile(t *testing.T) {
	inFirm(t, commit.Read, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		offline(o.bob)
		o.bob.discard(ids[0])
		o.ann.merges("b/a [b a] 2, 0 conflicts")
		online(o.bob)
		o.ann.merges("b [b] 1, 0 conflicts")
	})
}

func TestARepeatedMergeOfARemovedMemberCountsOnce(t *testing.T) {
	inFirm(t, commit.Write, func(t *testing.T, o *firm) {
		ids := o.twins(o.ann, o.bob)
		offline(o.ann, o.bob, o.cem)
		o.cem.merges("b/a [b a] 2, 0 conflicts")
		o.cem.carry(ids[0], o.bob)
		o.ann.dismiss(o.cem, &o.key)
		o.ann.merges("b/a [b a] 2, 0 conflicts")

		online(o.ann, o.bob)
		moment()
		o.bob.hasTwins(0)
		o.bob.merges("b/a [b a] 2, 0 conflicts")
	})
}
