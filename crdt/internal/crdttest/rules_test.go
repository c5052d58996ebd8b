package crdttest

import (
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The reference for private documents: the rules of docs/protocols/private-format.md by plain recursion, on sets of commits. It
// shares no code with package authority.

// version is a set of commits, by their numbers in a ledger.
type version [8]uint64

func (v version) has(r *record) bool { return v[r.number/64]>>(r.number%64)&1 == 1 }

func (v version) with(r *record) version {
	v[r.number/64] |= 1 << (r.number % 64)
	return v
}

func (v version) union(o version) version {
	for i := range v {
		v[i] |= o[i]
	}
	return v
}

func (v version) common(o version) version {
	for i := range v {
		v[i] &= o[i]
	}
	return v
}

func (v version) covers(o version) bool { return v.union(o) == v }

// record is a commit that every replica must accept, and what the test knows of it.
type record struct {
	*commit.Commit
	number  int
	block   block.Block
	head    crdt.Head
	control *commit.Control
	before  version // its ancestors
	seen    version // all that its author had received
	cut     version // of its revocation
	garbage map[commit.Wrap]bool
	ops     []byte // of an edit, decrypted
	honest  bool
	claimed bool // an edit follows a declaration of its epoch with the right claim
}

func (r *record) past() version { return r.before.with(r) }

// ledger is all valid commits of a private document, parents first.
type ledger struct {
	records    []*record
	byID       map[commit.ID]*record
	all        version
	amendments version
	cache      map[version]*rules
}

func (l *ledger) of(v version) []*record {
	return slices.DeleteFunc(slices.Clone(l.records), func(r *record) bool { return !v.has(r) })
}

// heads returns the commits of a version that no other follows, by ID.
func (l *ledger) heads(v version) []*record {
	var followed version
	for _, r := range l.of(v) {
		followed = followed.union(r.before)
	}
	heads := slices.DeleteFunc(l.of(v), followed.has)
	slices.SortFunc(heads, func(a, b *record) int { return a.head.ID.Compare(b.head.ID) })
	return heads
}

func (l *ledger) headIDs(v version) (ids []commit.ID) {
	for _, r := range l.heads(v) {
		ids = append(ids, r.head.ID)
	}
	return ids
}

// keys returns the epochs whose keys a version gives to a device.
func (l *ledger) keys(device commit.Author, v version) map[commit.Digest]bool {
	keys := make(map[commit.Digest]bool)
	for _, r := range l.of(v) {
		for _, w := range r.control.Wraps {
			if w.To == device && !r.garbage[w] {
				keys[w.Epoch] = true
			}
		}
	}
	return keys
}

// opened returns the commits of a version that wait for no key of a device.
func (l *ledger) opened(device commit.Author, v version) (opened version) {
	keys := l.keys(device, v)
	for _, r := range l.of(v) {
		if opened.covers(r.before) && (!r.Envelope.IsEdit() || keys[r.Envelope.Epoch] && r.claimed) {
			opened = opened.with(r)
		}
	}
	return opened
}

// rules are the grants and revocations of a version.
type rules struct {
	grants      []*title
	revocations []*record
}

// title is a grant, valid or not.
type title struct {
	commit.Grant
	in             *record
	judged, counts bool
	searched       bool
	ends           []*record
}

func (l *ledger) rules(v version) *rules {
	v = v.common(l.amendments)
	if l.cache[v] == nil {
		s := new(rules)
		for _, r := range l.of(v) {
			for _, g := range r.control.Amendment.Grants {
				s.grants = append(s.grants, &title{Grant: g, in: r})
			}
			if r.control.Amendment.Revocation != nil {
				s.revocations = append(s.revocations, r)
			}
		}
		l.cache[v] = s
	}
	return l.cache[v]
}

// empowers is rule 1. A cycle in the rules would overflow the stack.
func (s *rules) empowers(t *title, c *record) bool {
	return t.Card.Device == c.Author && c.before.has(t.in) && s.valid(t) && s.keep(t, c)
}

func (s *rules) hasPower(c *record, role commit.Role) bool {
	return slices.ContainsFunc(s.grants, func(t *title) bool { return t.Role >= role && s.empowers(t, c) })
}

// keep reports whether all revocations that end a grant keep a commit.
func (s *rules) keep(t *title, c *record) bool {
	return !slices.ContainsFunc(s.ends(t), func(r *record) bool { return !r.cut.has(c) })
}

// valid is rule 2.
func (s *rules) valid(t *title) bool {
	if !t.judged {
		t.counts = t.in.number == 0 || slices.ContainsFunc(s.grants, func(own *title) bool { return own.suffices(t.Grant) && s.empowers(own, t.in) })
		t.judged = true
	}
	return t.counts
}

func (t *title) suffices(g commit.Grant) bool {
	return t.Role >= g.Role && (t.Role >= commit.Manage || t.Role == commit.Write && t.Card.Person == g.Card.Person)
}

// ends is rule 3.
func (s *rules) ends(t *title) []*record {
	if !t.searched {
		t.ends = slices.DeleteFunc(slices.Clone(s.revocations), func(r *record) bool {
			v := r.control.Amendment.Revocation
			named := v.Device == t.Card.Device || v.Person == t.Card.Person
			return !named || t.in.past().has(r) || !s.hasPower(r, max(t.Role+1, commit.Manage))
		})
		t.searched = true
	}
	return t.ends
}

// counts is rule 4: it reports whether an edit is valid.
func (s *rules) counts(edit *record) bool {
	return slices.ContainsFunc(s.grants, func(t *title) bool {
		return t.Card.Device == edit.Author && t.Role >= commit.Write && s.valid(t) && s.keep(t, edit)
	})
}

// live reports whether a device has a valid grant that is not ended, and for which f is true.
func (s *rules) live(device commit.Author, f func(*title) bool) bool {
	return slices.ContainsFunc(s.grants, func(t *title) bool { return t.Card.Device == device && f(t) && s.valid(t) && len(s.ends(t)) == 0 })
}

func (s *rules) role(device commit.Author) (role commit.Role) {
	for s.live(device, func(t *title) bool { return t.Role > role }) {
		role++
	}
	return role
}

func (s *rules) reads(device commit.Author) bool {
	return s.live(device, func(t *title) bool { return !t.Keeper })
}

// effective returns the revocations that end a valid grant.
func (s *rules) effective() (v version) {
	for _, t := range s.grants {
		if s.valid(t) {
			for _, r := range s.ends(t) {
				v = v.with(r)
			}
		}
	}
	return v
}

// accepts reports whether a commit's author has the role for it, in the rules of its ancestors.
func (s *rules) accepts(author commit.Author, a *commit.Amendment) bool {
	role := s.role(author)
	if a == nil || role < commit.Write {
		return role >= commit.Write
	}
	for _, g := range a.Grants {
		if g.Role > commit.Owner || !s.live(author, func(own *title) bool { return own.suffices(g) }) {
			return false
		}
	}
	return a.Revocation == nil || role >= commit.Manage
}

// acceptsFirst reports whether a first commit may give its author and some others these roles.
func acceptsFirst(delegated bool, author commit.Role, others []commit.Role) bool {
	key := slices.Index(others, commit.Recovery)
	if key < 0 || slices.Contains(others[key+1:], commit.Recovery) {
		return false
	}
	if !delegated {
		return author == commit.Owner
	}
	return (author == commit.Write || author == commit.Manage) && slices.Contains(others, commit.Owner)
}
