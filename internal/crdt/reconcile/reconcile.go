// Package reconcile implements range-based set reconciliation (Meyer, SRDS
// 2023). It finds the commits that a peer lacks when the two replicas know none of each other's heads.
//
// Commits are sorted by generation, then ID. A question is a range. A peer with few commits in
// it lists them; otherwise it splits the range evenly and returns a fingerprint (Print) of each
// part. Parts whose fingerprints differ are the next questions. With n commits and d
// differences, a Survey asks about d·log n ranges in log n rounds.
//
// A fingerprint is a SHA-256 of the sorted IDs, recomputed from memory for each question. It
// needs no tree and, unlike a sum of hashes, resists forgery. Fingerprints and listed IDs are
// truncated: a collision only makes the attacker's own commit appear known.
//
// Packages internal/crdt/wire and crdt/replica carry the questions.
//
// Invariant: a Survey ends after at most questionsMax questions, whatever the answers are.
package reconcile

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Limits on questions and answers.
const (
	// RangesMax is the number of ranges in one round of questions.
	RangesMax = 256
	// PartsMax is the number of parts that a range is split into.
	PartsMax = 16
	// ListMax is the number of commits up to which a range is listed.
	ListMax = 32

	// questionsMax limits the ranges that a Survey asks about in all. Sets that need more have thousands of scattered
	// differences, and gain nothing from reconciliation.
	questionsMax = 64 * RangesMax
)

// Errors of a Survey.
var (
	// ErrMalformed means answers to other questions, or that contradict themselves.
	ErrMalformed = errors.New("answers do not fit the questions")
	// ErrEndless means that a Survey has exceeded its limit of questions.
	ErrEndless = errors.New("too many questions")
)

// Commit is a commit of a set.
type Commit struct {
	Gen uint64
	ID  commit.ID
}

func (c Commit) compare(o Commit) int {
	return cmp.Or(cmp.Compare(c.Gen, o.Gen), c.ID.Compare(o.ID))
}

// Point is a position in the order of commits. It precedes the commits of this generation whose IDs begin with Prefix,
// read as a big-endian number, and all greater commits.
type Point struct{ Gen, Prefix uint64 }

func (c Commit) point() Point { return Point{c.Gen, prefixOf(c.ID)} }

func prefixOf(id commit.ID) uint64 { return binary.BigEndian.Uint64(id[:]) }

// Compare orders points.
func (p Point) Compare(o Point) int {
	return cmp.Or(cmp.Compare(p.Gen, o.Gen), cmp.Compare(p.Prefix, o.Prefix))
}

// last is behind all commits.
var last = Point{Gen: math.MaxUint64}

// Range is the commits between two points.
type Range struct{ From, To Point }

// Print is the fingerprint of a set of commits.
type Print [16]byte

// Part is a part of a range, from the end of the part before it.
type Part struct {
	To    Point
	Print Print
}

// Answer describes a peer's commits in a range: a list of the prefixes of their IDs, or two or more parts.
type Answer struct {
	Prefixes []uint64
	Parts    []Part
}

// Set is commits in their order. The zero Set has none.
type Set struct{ commits []Commit }

// NewSet makes a set of commits that are all different. It keeps the slice.
func NewSet(commits []Commit) *Set {
	slices.SortFunc(commits, Commit.compare)
	return &Set{commits}
}

// in lists the commits in a range.
func (s *Set) in(r Range) []Commit {
	at := func(p Point) int {
		n, _ := slices.BinarySearchFunc(s.commits, p, func(c Commit, p Point) int { return c.point().Compare(p) })
		return n
	}
	from := at(r.From)
	return s.commits[from:max(from, at(r.To))]
}

// Answer describes the set's commits in a range.
func (s *Set) Answer(r Range) (a Answer) {
	commits := s.in(r)
	if len(commits) > ListMax {
		a.Parts = s.parts(r, commits)
	}
	if len(a.Parts) > 1 {
		return a
	}
	// Here the commits fit into a list, or the range cannot be split because an attacker has made IDs with equal
	// prefixes.
	a.Parts = nil
	for _, c := range commits[:min(len(commits), ListMax)] {
		a.Prefixes = append(a.Prefixes, prefixOf(c.ID))
	}
	return a
}

// parts cuts a range.
func (s *Set) parts(r Range, commits []Commit) (parts []Part) {
	from := r.From
	for i := range PartsMax {
		to := r.To
		if i < PartsMax-1 {
			to = commits[(i+1)*len(commits)/PartsMax].point()
		}
		if from.Compare(to) < 0 {
			parts = append(parts, Part{to, printOf(s.in(Range{from, to}))})
			from = to
		}
	}
	return parts
}

func printOf(commits []Commit) (p Print) {
	h := sha256.New()
	for i := range commits {
		h.Write(commits[i].ID[:])
	}
	copy(p[:], h.Sum(nil))
	return p
}

// Survey finds out which local commits a peer lacks.
type Survey struct {
	own   *Set
	open  []Range // to be asked about, in order
	asked int
	lacks []commit.ID
}

// NewSurvey starts a survey of a set, which must not change.
func NewSurvey(own *Set) *Survey {
	return &Survey{own: own, open: []Range{{To: last}}}
}

// Questions returns the next ranges to ask about, in order, at most RangesMax. It returns none when the survey is
// complete.
func (s *Survey) Questions() []Range { return s.open[:min(len(s.open), RangesMax)] }

// Take takes the answers to Questions, one to each.
func (s *Survey) Take(answers []Answer) error {
	asked := s.Questions()
	if len(answers) != len(asked) {
		return fmt.Errorf("%d answers to %d questions: %w", len(answers), len(asked), ErrMalformed)
	}
	s.asked += len(asked)
	if s.asked > questionsMax {
		return ErrEndless
	}
	var next []Range
	for i, a := range answers {
		if len(a.Parts) == 0 {
			s.list(asked[i], a.Prefixes)
			continue
		}
		different, err := s.compare(asked[i], a.Parts)
		if err != nil {
			return err
		}
		next = append(next, different...)
	}
	s.open = append(next, s.open[len(asked):]...)
	return nil
}

// list records the local commits of a range that the peer has not listed.
func (s *Survey) list(r Range, prefixes []uint64) {
	for _, c := range s.own.in(r) {
		if !slices.Contains(prefixes, prefixOf(c.ID)) {
			s.lacks = append(s.lacks, c.ID)
		}
	}
}

// compare returns the parts of a range that differ. It skips parts without local commits, since the peer can lack none
// there.
func (s *Survey) compare(r Range, parts []Part) (different []Range, err error) {
	if len(parts) == 1 || len(parts) > PartsMax {
		return nil, fmt.Errorf("a range in %d parts: %w", len(parts), ErrMalformed)
	}
	from := r.From
	for i, p := range parts {
		lastEndsElsewhere := i == len(parts)-1 && p.To != r.To
		if from.Compare(p.To) >= 0 || lastEndsElsewhere {
			return nil, fmt.Errorf("part %d of a range ends elsewhere: %w", i, ErrMalformed)
		}
		part := Range{from, p.To}
		if own := s.own.in(part); len(own) > 0 && printOf(own) != p.Print {
			different = append(different, part)
		}
		from = p.To
	}
	return different, nil
}

// Lacks returns the commits of the set that the peer lacks, according to its answers so far.
func (s *Survey) Lacks() []commit.ID { return s.lacks }
