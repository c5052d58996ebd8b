package workspace

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

const day = 24 * time.Hour

func TestClockOfTheTrash(t *testing.T) {
	const years = 20_000 * day
	for name, x := range map[string]struct {
		readings []time.Duration // after the first
		want     time.Duration
	}{
		"daily use":              {[]time.Duration{time.Hour, day, 2 * day}, 2 * day},
		"a long absence":         {[]time.Duration{years}, day},
		"a leap and its repair":  {[]time.Duration{years, time.Hour, 2 * time.Hour}, day + time.Hour},
		"the same leap again":    {[]time.Duration{years, 0, years, 0, years}, day},
		"starts without a clock": {[]time.Duration{-years, time.Hour, -years, 2 * time.Hour}, 2 * time.Hour},
	} {
		term, start := Term(30*day), time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		first := term.Advance(store.TrashClock{}, start)
		clock := first
		for _, reading := range x.readings {
			clock = term.Advance(clock, start.Add(reading))
		}
		if got := clock.Elapsed - first.Elapsed; got != x.want {
			t.Errorf("%s counts %v, want %v", name, got, x.want)
		}
	}
}

// newWorld begins a history for a test that takes its own steps.
func newWorld() *world {
	w := &world{
		cast: newCast(), rand: rand.New(rand.NewPCG(0, 0)),
		blocks: make(map[commit.ID]block.Block), signatures: make(map[commit.ID]*commit.Signature),
	}
	w.begin()
	return w
}

// notify has a device sign notices, if its role allows that.
func (w *world) notify(d *device, fate Fate, docs ...commit.ID) {
	notices, err := d.team.Notices(d.Device, fate, docs)
	if refused(err) {
		return
	}
	for _, a := range notices {
		if id := w.changeTeam(d, a); id != (commit.ID{}) {
			w.log("%s says %s", d.name, fate)
			w.notices = append(w.notices, signedNotice{id, fate, docs})
		}
	}
}

func TestExpiriesAreRationed(t *testing.T) {
	w, term := newWorld(), Term(30*day)
	ann, bob := w.devices[0], w.devices[2]
	ended := make([]commit.ID, 2*expiriesMax)
	for i := range ended {
		ended[i] = commit.ID{1, byte(i), byte(i >> 8)}
	}
	signed := time.UnixMilli(0) // the time of all commits here
	expect := func(what string, d *device, now time.Time, want int) {
		t.Helper()
		if got := len(d.team.NextExpiries(d.Device, ended, term, now)); got != want {
			t.Errorf("%s names %d documents, want %d", what, got, want)
		}
	}

	expect("a writer", bob, signed, 0)
	expect("the first batch", ann, signed, expiriesMax)
	w.notify(ann, Expired, ended[:noticeDocsMax]...)
	expect("the same week", ann, signed.Add(6*day), 0)
	expect("the next week", ann, signed.Add(7*day), expiriesMax)
	expect("a clock far behind", ann, signed.Add(-8*day), expiriesMax)

	ann.team.notices.count = noticesMax - 1
	expect("the last notice", ann, signed.Add(7*day), noticeDocsMax)
	if _, err := ann.team.Notices(ann.Device, Purged, ended[:noticeDocsMax+1]); !errors.Is(err, ErrNoticesFull) {
		t.Errorf("two more notices: %v", err)
	}
}

// signedNotice is a notice as the oracle knows it.
type signedNotice struct {
	id   commit.ID
	fate Fate
	docs []commit.ID
}

// useTrash lets a device delete or restore a document, or sign any notice. Any order of these must be safe.
func (w *world) useTrash() {
	d, doc := pick(w, w.devices[:5]), pick(w, w.docs)
	if d.team == nil {
		return
	}
	switch w.rand.IntN(12) {
	case 0:
		w.edit(d, d.docs[w.index], func(tx *crdt.Tx) { Delete(tx, doc, w.rand.Int64()) })
	case 1:
		w.edit(d, d.docs[w.index], func(tx *crdt.Tx) { Restore(tx, doc) })
	case 2, 3, 4:
		w.notify(d, pick(w, []Fate{Expired, Expired, Expired, Restored, Restored, Restored, Purged}), doc)
	case 5:
		if d.team.CheckLeave(d.Device) == nil && w.changeTeam(d, d.team.AskToLeave(d.Device)) != (commit.ID{}) {
			w.asked = append(w.asked, d.Device)
		}
	}
}

// checkTrash compares the deletions, requests and fates on all members. A keeper has the fates too.
func (w *world) checkTrash() {
	ann := w.devices[0]
	deletions := ListingOf(ann.docs[w.index]).Deletions()
	for _, d := range w.devices {
		m, isMember := ann.team.Members.Find(d.Device)
		if !isMember {
			continue
		}
		if !m.Keeper && !maps.Equal(ListingOf(d.docs[w.index]).Deletions(), deletions) {
			check(fmt.Errorf("%s has other deletions than the owner", d.name))
		}
		for _, other := range w.devices {
			asks := d.team.HasAsked(other.Device)
			if asks != ann.team.HasAsked(other.Device) || (asks && !slices.Contains(w.asked, other.Device)) {
				check(fmt.Errorf("%s is wrong about a request of %s to leave", d.name, other.name))
			}
		}
		for _, doc := range w.docs {
			if got, want := d.team.Fate(doc), w.fateOf(doc); got != want {
				check(fmt.Errorf("%s gives %d the fate %q, want %q", d.name, w.number(doc), got, want))
			}
		}
	}
}

// fateOf applies the table of notices to the owner's index, without regard to the order of arrival.
func (w *world) fateOf(doc commit.ID) Fate {
	team := w.devices[0].team
	valid := make(map[Fate][]int)
	for _, n := range w.notices {
		for i := range team.Amendments() {
			if team.amendments.Entry(i).ID == n.id && n.docs[0] == doc && team.view.Power(i) >= commit.Manage {
				valid[n.fate] = append(valid[n.fate], i)
			}
		}
	}

	stands := func(expiry int) bool {
		return !slices.ContainsFunc(valid[Restored], func(i int) bool { return team.amendments.Entry(i).Past().Has(expiry) })
	}
	switch {
	case len(valid[Purged]) > 0:
		return Purged
	case slices.ContainsFunc(valid[Expired], stands):
		return Expired
	case len(valid[Restored]) > 0:
		return Restored
	}
	return Unnoticed
}
