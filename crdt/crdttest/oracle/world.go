package main

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

type member struct {
	key  ed25519.PrivateKey
	card commit.Card
}

// newMembers returns four devices and a recovery key.
func newMembers() (list []member) {
	for i := range byte(5) {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i + 1}, ed25519.SeedSize))
		list = append(list, member{key, commit.NewCard(key, commit.Person{})})
	}
	return list
}

// world is one history.
type world struct {
	*rand.Rand
	out      io.Writer
	seen     map[string]int // how often each event has happened, in all histories
	members  []member
	replicas []*replica
	private  bool
	subjects []int // of the edits
	cursors  []crdt.Cursor
	versions [][]commit.ID
}

type replica struct {
	*crdt.Doc
	member
	stored map[commit.ID]block.Block
	log    []block.Block
	own    []commit.ID
	texts  map[string]crdt.Marks
}

func (r *replica) Block(id commit.ID) (block.Block, error) {
	if b, ok := r.stored[id]; ok {
		return b, nil
	}
	return block.Block{}, block.ErrNotFound
}

func (r *replica) keep(blocks ...block.Block) {
	for _, b := range blocks {
		id, _ := commit.IDOf(b.Cid())
		if _, ok := r.stored[id]; !ok {
			r.stored[id] = b
			r.log = append(r.log, b)
		}
	}
}

// say records results.
func (w *world) say(results ...any) {
	for _, x := range results {
		switch x := x.(type) {
		case []byte:
			w.out.Write(x)
		case commit.ID:
			w.out.Write(x[:])
		case []commit.ID:
			for _, id := range x {
				w.out.Write(id[:])
			}
		case block.Block:
			w.out.Write(x.RawData())
		case []block.Block:
			for _, b := range x {
				w.out.Write(b.Cid().Bytes())
			}
		case crdt.Head:
			w.out.Write(x.ID[:])
			if x.Signature != nil {
				w.out.Write(x.Signature[:])
			}
		case []crdt.Delta:
			w.sayDeltas(x)
		case error:
			io.WriteString(w.out, x.Error())
			for i, e := range []error{crdt.ErrRole, crdt.ErrOpen, crdt.ErrFull, crdt.ErrHeads, crdt.ErrPosition, crdt.ErrMissing, crdt.ErrSnapshot,
				crdt.ErrPast, crdt.ErrBeforeHorizon, crdt.ErrInvalid, crdt.ErrEpoch, crdt.ErrLocked, crdt.ErrVersion, crdt.ErrMember, commit.ErrMalformed} {
				if errors.Is(x, e) {
					fmt.Fprint(w.out, i)
				}
			}
		default:
			fmt.Fprint(w.out, x)
		}
		io.WriteString(w.out, "|")
	}
	io.WriteString(w.out, "\n")
}

func (w *world) sayDeltas(deltas []crdt.Delta) {
	fmt.Fprint(w.out, deltas == nil)
	for _, d := range deltas {
		fmt.Fprint(w.out, d.Path, int(d.Kind), d.Change, d.Old, d.New, d.Splices == nil, d.Splices, d.Added, d.Gone)
		for _, m := range d.Marks.All() {
			fmt.Fprint(w.out, *m.Style, m.Start, m.End)
		}
	}
}

func (w *world) count(event string, happened bool) {
	if happened && w.private {
		w.seen["2:"+event]++
	} else if happened {
		w.seen["1:"+event]++
	}
}

func (w *world) oneIn(n int) bool { return w.IntN(n) == 0 }

func pick[T any](w *world, list []T) (x T) {
	if len(list) == 0 {
		return x
	}
	return list[w.IntN(len(list))]
}

func (w *world) play(seed uint64) {
	defer func() {
		if p := recover(); p != nil {
			w.say("panic")
			w.count(fmt.Sprintf("panic(%d)", seed), true)
		}
	}()
	w.private = seed%2 == 1
	w.create()
	for range 1 + w.IntN(3) {
		w.subjects = append(w.subjects, w.IntN(subjects))
	}

	// Each history favours one theme, so that its rare steps meet.
	themes := [][]func(*replica){
		{w.undo, w.undo, w.edit}, {w.changeMembers, w.edit}, {w.compact, w.compact, w.edit},
		{w.migrate, w.migrate, w.undo}, {w.read, w.restore, w.undo}, {w.changeMembers, w.compact, w.migrate},
	}
	steps := []func(*replica){w.edit, w.edit, w.edit, w.edit, w.edit, w.edit, w.pull, w.pull, w.pull, w.pull, w.read, w.undo}
	theme := pick(w, themes)
	steps = slices.Concat(steps, theme, theme)
	rare := []func(*replica){w.changeMembers, w.compact, w.migrate, w.restore, w.fork, w.forge, w.misuse}
	for range 8 + w.IntN(24) {
		r := pick(w, w.replicas[:min(3, len(w.replicas))])
		if w.oneIn(10) {
			r = pick(w, w.replicas)
		}
		if w.oneIn(10) {
			pick(w, rare)(r)
		} else {
			pick(w, steps)(r)
		}
	}

	w.syncAll()
	for _, r := range w.replicas {
		w.say(r.Snapshot())
	}
	r := pick(w, w.replicas)
	w.say(r.Dump(), r.MarkedContent(), r.View(), r.Overhead())
}

func (w *world) create() {
	n := 2 + w.IntN(3)
	creator := w.members[0]
	public := crdt.Genesis{Members: make(map[commit.Author]commit.Role)}
	private := crdt.PrivateGenesis{Recovery: w.members[4].card}
	for _, m := range w.members[1:min(n, 3)] {
		role := pick(w, []commit.Role{commit.Write, commit.Write, commit.Manage})
		public.Members[m.card.Device] = role
		private.Members = append(private.Members, commit.Grant{Card: m.card, Role: role})
	}
	first, head, err := crdt.Create(creator.key, public)
	members := w.members[:n]
	if w.private {
		first, head, err = crdt.CreatePrivate(creator.key, private)
	}
	if w.private && w.oneIn(3) {
		members = append(slices.Clone(members), w.members[4])
	}
	w.say(first, head, err)
	for i, m := range members {
		r := &replica{member: m, stored: make(map[commit.ID]block.Block), texts: make(map[string]crdt.Marks)}
		r.Doc = crdt.New(head.ID, m.card.Device, r)
		w.replicas = append(w.replicas, r)
		if !w.oneIn(8) {
			w.say(r.Unlock(r.key))
		}
		if i < 3 || w.oneIn(2) {
			w.apply(r, []block.Block{first}, []crdt.Head{head})
		}
	}
}

// made returns a function that records and stores a new commit, and reports whether there was one.
func (w *world) made(r *replica) func(block.Block, crdt.Head, error) bool {
	return func(b block.Block, head crdt.Head, err error) bool {
		w.say(b, head, err)
		if b.Size() > 0 {
			r.keep(b)
			r.own = append(r.own, head.ID)
		}
		return b.Size() > 0
	}
}

// seal seals all edits, and reports whether there were any.
func (w *world) seal(r *replica) (sealed bool) {
	for w.made(r)(r.Seal(r.key, 7)) {
		sealed = true
	}
	w.watch(r)
	return sealed
}

func (w *world) watch(r *replica) {
	deltas := r.MarkedDeltas()
	w.say(deltas)
	for _, d := range deltas {
		if d.Kind == commit.Text && len(d.Path) == 1 {
			r.texts[d.Path[0]] = d.Marks
			w.count("marks", !d.Marks.IsZero())
		}
	}
}

func (w *world) sayReport(report crdt.Report) {
	w.say(report.Applied, report.Missing, report.Void, report.Restored, report.Outside, report.Disputed, report.Rejected == nil, report.Forks == nil)
	for _, x := range report.Rejected {
		w.say(x.ID, x.Err)
	}
	for _, f := range report.Forks {
		w.say(f.Author[:], f.ID1, f.ID2)
	}
	w.count("void", len(report.Void) > 0)
	w.count("restored", len(report.Restored) > 0)
	w.count("outside", len(report.Outside) > 0)
	w.count("rejected", len(report.Rejected) > 0)
	w.count("missing", len(report.Missing) > 0)
	w.count("two-histories", len(report.Forks) > 0)
	w.count("disputed", report.Disputed)
}

func (w *world) apply(r *replica, blocks []block.Block, heads []crdt.Head) {
	report, err := r.Apply(blocks, heads)
	r.keep(report.Applied...)
	w.sayReport(report)
	w.say(err, r.Waiting(), r.Locked(), r.Len())
	w.count("locked", r.Locked() > 0)
	w.watch(r)
	if r.Owes() && !w.oneIn(4) {
		w.count("supply", w.made(r)(r.Supply(r.key, 1)))
	}
	applied := report.Applied
	for i := 0; i < 3 && r.CrossesUndo(applied); i++ {
		w.made(r)(r.Rekey(r.key, 2))
		w.say(r.CorrectUndos(applied))
		w.count("correction", w.seal(r))
		applied = nil
	}
}

func (w *world) pull(r *replica) { w.deliver(r, pick(w, w.replicas), w.oneIn(4)) }

// deliver passes on the commits that r lacks or, if it is lossy, most of them in any order.
func (w *world) deliver(r, from *replica, lossy bool) {
	var blocks []block.Block
	for _, b := range from.log {
		id, _ := commit.IDOf(b.Cid())
		if _, has := r.stored[id]; !has && (!lossy || !w.oneIn(5)) {
			blocks = append(blocks, b)
		}
	}
	if len(blocks) == 0 {
		return
	}
	heads, _ := from.Heads()
	if lossy {
		w.Shuffle(len(blocks), func(i, k int) { blocks[i], blocks[k] = blocks[k], blocks[i] })
		heads = heads[:len(heads)-w.IntN(min(2, len(heads)+1))]
	}
	w.apply(r, blocks, heads)
}

func (w *world) syncAll() {
	for _, r := range w.replicas[1:] {
		w.deliver(w.replicas[0], r, false)
	}
	for _, r := range w.replicas[1:] {
		w.deliver(r, w.replicas[0], false)
	}
}
