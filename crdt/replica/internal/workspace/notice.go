package workspace

import (
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// A notice is a statement in an amendment of the index, so it is signed, needs a role, and is readable without a key. Like a
// stamp it is a keeper's grant to the amendment's own author. Its addresses are a Fate and, in base64, IDs of documents.
//
// The IDs are whole. A writer can enter any ID in the trash, and could choose one that begins like that of a document in use.
const (
	idSize = len(commit.ID{})
	// noticeDocsMax is as many as fit into commit.AddrsSizeMax.
	noticeDocsMax = 23
	// noticesMax leaves half of the managers' amendments to changes of members.
	noticesMax = authority.AmendmentsMax / 2
	// expiriesMax is how many documents one batch names, so that forged deletions cannot use up the notices at once.
	expiriesMax = 64 * noticeDocsMax
)

// ErrNoticesFull means that an index takes no further notice about documents.
var ErrNoticesFull = errors.New("the workspace has used up its notices; members still drop a deleted document after its time in the trash")

// Fate is what the notices of managers say about a document. It is the prefix of such a notice.
type Fate string

// The fates.
const (
	Unnoticed Fate = ""
	Expired   Fate = "expired:"  // a manager's count of its deletion has ended
	Restored  Fate = "restored:" // it has come back into use after that
	Purged    Fate = "purged:"   // no restore undoes this
)

// EndsKeeping reports whether keepers drop and refuse a document.
func (f Fate) EndsKeeping() bool { return f == Expired || f == Purged }

// notices sums up the valid notices.
type notices struct {
	fates      map[commit.ID]Fate
	count      int              // of the notices about documents
	lastExpiry *authority.Entry // or nil
	requests   []int            // the amendments that ask for a removal
	farewells  []Farewell       // the same for readers, unchecked
	delegates  bool             // an owner has signed delegateNotice
}

// noticesOf reads the notices of an index. The result does not depend on the order in which they have arrived.
func noticesOf(r *authority.Roster, view *authority.View) notices {
	n := notices{fates: make(map[commit.ID]Fate)}
	standing := make(map[commit.ID][]int) // the notices of expiry that no later one has cancelled
	for i := range r.Len() {
		e := r.Entry(i)
		if statementOf(e) == leavingNotice && view.Power(i) >= commit.Write {
			n.requests = append(n.requests, i)
		}
		if f, ok := farewellOf(e); ok && view.Power(i) >= commit.Write {
			n.farewells = append(n.farewells, f)
		}
		if statementOf(e) == delegateNotice && view.Power(i) >= commit.Owner {
			n.delegates = true
		}
		fate, docs := noticeOf(e)
		if fate == Unnoticed || view.Power(i) < commit.Manage {
			continue
		}
		n.count++
		if fate == Expired {
			n.lastExpiry = e
		}

		for _, doc := range docs {
			switch {
			case fate == Purged, n.fates[doc] == Purged:
				n.fates[doc] = Purged
			case fate == Expired:
				standing[doc] = append(standing[doc], i)
				n.fates[doc] = Expired
			default:
				standing[doc] = slices.DeleteFunc(standing[doc], e.Past().Has)
				if len(standing[doc]) == 0 {
					n.fates[doc] = Restored
				}
			}
		}
	}
	return n
}

// noticeOf returns an amendment's notice about documents. A malformed one counts as none.
func noticeOf(e *authority.Entry) (Fate, []commit.ID) {
	for _, fate := range []Fate{Expired, Restored, Purged} {
		text, ok := strings.CutPrefix(statementOf(e), string(fate))
		if !ok {
			continue
		}
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(data)%idSize != 0 {
			break
		}

		var docs []commit.ID
		for id := range slices.Chunk(data, idSize) {
			docs = append(docs, commit.ID(id))
		}
		return fate, docs
	}
	return Unnoticed, nil
}

// statementOf returns the addresses in an amendment's grant to its own author, or "".
func statementOf(e *authority.Entry) string {
	for _, g := range e.Grants {
		if g.Card.Device == e.Author {
			return g.Addrs
		}
	}
	return ""
}

// statement returns the amendment in which a member states a text.
func (t *Team) statement(by commit.Author, text string) crdt.Amendment {
	m, _ := t.Members.Find(by)
	return crdt.Amendment{Grants: []commit.Grant{{Card: m.Card, Role: commit.Read, Keeper: true, Addrs: text}}}
}

// Fate returns what the notices say about a document.
func (t *Team) Fate(doc commit.ID) Fate { return t.notices.fates[doc] }

// Fates yields the documents that notices name, in no order. They need not belong to the workspace.
func (t *Team) Fates() iter.Seq2[commit.ID, Fate] { return maps.All(t.notices.fates) }

// Notices returns the amendments by which a manager gives documents a fate.
func (t *Team) Notices(by commit.Author, fate Fate, docs []commit.ID) (list []crdt.Amendment, _ error) {
	if t.Role(by) < commit.Manage {
		return nil, fmt.Errorf("only a manager ends a document's time in the trash: %w", crdt.ErrRole)
	}
	for part := range slices.Chunk(docs, noticeDocsMax) {
		var data []byte
		for _, id := range part {
			data = append(data, id[:]...)
		}
		list = append(list, t.statement(by, string(fate)+base64.StdEncoding.EncodeToString(data)))
	}
	if t.notices.count+len(list) > noticesMax {
		return nil, ErrNoticesFull
	}
	return list, nil
}

// NextExpiries returns those of the documents whose count has ended that a device is to name in notices now.
func (t *Team) NextExpiries(by commit.Author, ended []commit.ID, term Term, now time.Time) []commit.ID {
	if t.Role(by) < commit.Manage || t.hasRecentExpiry(term, now) {
		return nil
	}
	due := slices.DeleteFunc(slices.Clone(ended), func(doc commit.ID) bool { return t.Fate(doc).EndsKeeping() })
	room := max(noticesMax-t.notices.count, 0) * noticeDocsMax
	return due[:min(len(due), expiriesMax, room)]
}

// hasRecentExpiry reports whether the pause after the last notice of expiry still lasts. The pause also holds for a
// notice from the near future, since clocks differ, but not for one from a clock that is far off.
func (t *Team) hasRecentExpiry(term Term, now time.Time) bool {
	if t.notices.lastExpiry == nil {
		return false
	}
	c, _ := roster.AmendmentOf(t.notices.lastExpiry.Block)
	return now.Sub(time.UnixMilli(int64(c.Wall))).Abs() < term.noticePause()
}
