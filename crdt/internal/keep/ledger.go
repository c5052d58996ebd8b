// Package keep holds the rules and records of keepers: peers that store private documents without their keys, so that
// members need not be online at the same time. A keeper accepts the documents of the owners that its operator has
// named, and charges their bytes to quotas. Read ledger.go first.
//
// \tledger.go   the keeper's accounts and quotas
// \tdisk.go     their records
// \tproof.go    which documents a keeper accepts
// \tnotices.go  a member's undelivered notices to its keepers
// \twire.go     the protocol between members and keepers
//
// Invariant: bytes are charged to an account before they are stored, and an account names only an owner that has proven
// its key.
package keep

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	// DocSize is the charge for an empty document in bytes, so that a quota also bounds the number of documents.
	DocSize = 4 << 10
	// EntrySize is the charge for the index entries of a commit or an attachment, in bytes.
	EntrySize = 128
	// reserveShare is the part of a quota, one in so many, that attachments leave free. Edits and removals of members
	// therefore still pass when a large file has been refused.
	reserveShare = 100
)

// Policy is the operator's choice of owners and quotas.
type Policy struct {
	Owners       []commit.Author
	SizeMax      int64 // bytes in all; 0 is unlimited
	OwnerSizeMax int64 // bytes for each owner; 0 is unlimited
}

// Ledger has an account for each kept document. It is safe for concurrent use, but calls that write the records of
// one document must not overlap with Open or Close of that document.
type Ledger struct {
	policy Policy
	store  ds.Batching

	mu       sync.Mutex // guards the following
	accounts map[commit.ID]*account
	dropped  map[commit.ID]bool // by the operator
	used     map[commit.Author]int64
	total    int64
}

type account struct {
	owner       commit.Author
	proven      int               // see Account
	history     int64             // bytes of the commits
	base        int64             // bytes of the state at the horizon
	attachments map[cid.Cid]int64 // bytes charged
	attached    int64             // their sum
	refused     map[claim]int64   // bytes that did not fit
}

// claim names bytes that are to be stored: an attachment, or else the commits of one member. A member whose commits
// do not fit therefore blocks no other.
type claim struct {
	root   cid.Cid
	member commit.Author
}

// Account describes a kept document.
type Account struct {
	Doc   commit.ID
	Owner commit.Author
	// Proven is the number of amendments that have shown the keeper's grant. A copy with fewer says nothing about it.
	Proven      int
	History     int64 // bytes
	Attachments int64 // bytes
	// Status is OK, or the reason why the document's next bytes are refused.
	Status Status
}

// Policy returns the ledger's policy.
func (l *Ledger) Policy() Policy { return l.policy }

// Serves reports whether the operator has named an owner.
func (l *Ledger) Serves(owner commit.Author) bool { return slices.Contains(l.policy.Owners, owner) }

// Has reports whether a document has an account.
func (l *Ledger) Has(doc commit.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.accounts[doc] != nil
}

// Dropped reports whether the operator has dropped a document since it was last added.
func (l *Ledger) Dropped(doc commit.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped[doc]
}

// Account returns a document's account.
func (l *Ledger) Account(doc commit.ID) (Account, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.accounts[doc]; a != nil {
		return l.describe(doc, a), true
	}
	return Account{}, false
}

// Accounts returns all accounts, sorted by owner and document.
func (l *Ledger) Accounts() (list []Account) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for doc, a := range l.accounts {
		list = append(list, l.describe(doc, a))
	}
	slices.SortFunc(list, func(a, b Account) int { return cmp.Or(bytes.Compare(a.Owner[:], b.Owner[:]), a.Doc.Compare(b.Doc)) })
	return list
}

func (l *Ledger) describe(doc commit.ID, a *account) Account {
	out := Account{Doc: doc, Owner: a.owner, Proven: a.proven, History: a.history + a.base}
	out.Attachments = a.size() - out.History
	out.Status = l.room(a.owner, EntrySize, cid.Undef)
	for c, size := range a.refused {
		if out.Status != OK {
			break
		}
		out.Status = l.room(a.owner, size, c.root)
	}
	return out
}

func (a *account) size() int64 { return a.history + a.base + a.attached }

// Room returns OK if an owner may store size more bytes of commits, and otherwise the reason.
func (l *Ledger) Room(owner commit.Author, size int64) Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.room(owner, size, cid.Undef)
}

// room is Room for an attachment, or for commits if root is undefined. mu is held.
func (l *Ledger) room(owner commit.Author, size int64, root cid.Cid) Status {
	exceeds := func(used, quota int64) bool {
		if quota == 0 {
			return false
		}
		if root.Defined() {
			quota -= quota / reserveShare
		}
		return size > quota-used
	}
	switch {
	case !l.Serves(owner):
		return NotServed
	case exceeds(l.used[owner], l.policy.OwnerSizeMax):
		return OwnerQuota
	case exceeds(l.total, l.policy.SizeMax):
		return TotalQuota
	}
	return OK
}

// add changes an owner's bytes. mu is held.
func (l *Ledger) add(owner commit.Author, size int64) {
	l.total += size
	l.used[owner] += size
	if l.used[owner] == 0 {
		delete(l.used, owner)
	}
}

// take charges bytes to an account, or remembers that they were refused. mu is held.
func (l *Ledger) take(a *account, size int64, c claim) Status {
	if s := l.room(a.owner, size, c.root); s != OK {
		a.refused[c] = size
		return s
	}
	delete(a.refused, c)
	l.add(a.owner, size)
	return OK
}

// Charge charges a member's commits before they are stored, until the next SetHistory. A size of 0 asks whether those
// that were last refused would fit. A document without an account is not limited.
func (l *Ledger) Charge(doc commit.ID, from commit.Author, size int64) Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[doc]
	if a == nil {
		return OK
	}
	if size == 0 {
		return l.room(a.owner, max(a.refused[claim{member: from}], EntrySize), cid.Undef)
	}
	s := l.take(a, size, claim{member: from})
	if s == OK {
		a.history += size
	}
	return s
}

// SetHistory sets the bytes that a document's commits take on disk, and reports whether it has an account.
func (l *Ledger) SetHistory(doc commit.ID, size int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[doc]
	if a != nil {
		l.add(a.owner, DocSize+size-a.history)
		a.history = DocSize + size
	}
	return a != nil
}

// SetBase sets the bytes of the base that has replaced a document's early commits.
func (l *Ledger) SetBase(doc commit.ID, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.accounts[doc]; a != nil {
		l.add(a.owner, size-a.base)
		a.base = size
	}
}

// Lack is an attachment that a keeper does not have in full.
type Lack struct {
	Root   cid.Cid
	Status Status // Pending, or why it is refused
}

// Lacks returns those of a document's attachments that are not both charged and held in full.
func (l *Ledger) Lacks(doc commit.ID, roots []cid.Cid, held map[cid.Cid]bool) (list []Lack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[doc]
	for _, root := range roots {
		if a == nil {
			list = append(list, Lack{root, NotServed})
			continue
		}
		switch _, charged := a.attachments[root]; {
		case charged && held[root]:
		case charged || held[root]:
			list = append(list, Lack{root, Pending})
		default:
			list = append(list, Lack{root, cmp.Or(l.room(a.owner, max(a.refused[claim{root: root}], EntrySize), root), Pending)})
		}
	}
	return list
}

// unlisted returns the attachments of an account that are not among roots.
func (l *Ledger) unlisted(doc commit.ID, roots []cid.Cid) []cid.Cid {
	listed := map[cid.Cid]bool{cid.Undef: true}
	for _, root := range roots {
		listed[root] = true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[doc]
	if a == nil {
		return nil
	}
	maps.DeleteFunc(a.refused, func(c claim, _ int64) bool { return !listed[c.root] })
	return slices.DeleteFunc(slices.Collect(maps.Keys(a.attachments)), func(root cid.Cid) bool { return listed[root] })
}
