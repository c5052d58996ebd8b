package workspace

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// leavingNotice is the notice by which a device asks to be removed. An entry in the index would not do, since any writer
// could make one for any member.
const leavingNotice = "leaving:"

// Request is a member's wish to be removed.
type Request struct {
	Device    commit.Author // that asks
	OneDevice bool          // it does not speak for its person
	Leaving   roster.List   // the devices that the removal is about
}

// RequestOf returns the request that a member would make.
//
// A manager can give any device the person of another manager, and could so have an equal removed. A manager's device
// therefore speaks for its person only if that is its own key. A reader speaks for no device with a higher role.
func (t *Team) RequestOf(device commit.Author) Request {
	m, _ := t.Members.Find(device)
	devices := t.Members.Of(m.Card.Person)
	isOutranked := m.Role == commit.Read && devices.Highest() > commit.Read
	speaksForAll := devices.Highest() < commit.Manage || m.Card.Person == commit.Person(device)
	if speaksForAll && !isOutranked {
		return Request{Device: device, Leaving: devices}
	}
	return Request{Device: device, OneDevice: true, Leaving: roster.List{m}}
}

// CheckLeave refuses a device that nobody could remove without the recovery key, or that is no member.
func (t *Team) CheckLeave(device commit.Author) error {
	m, _ := t.Members.Find(device)
	switch {
	case m.Role == commit.None, m.Keeper:
		return fmt.Errorf("this device is no member; forget the workspace instead: %w", crdt.ErrRole)
	case t.RequestOf(device).Leaving.Highest() == commit.Owner:
		return fmt.Errorf("only the recovery key removes an owner; have another member take the workspace over with it: %w", crdt.ErrRole)
	}
	return nil
}

// AskToLeave returns the amendment by which a writer asks to be removed.
func (t *Team) AskToLeave(device commit.Author) crdt.Amendment {
	return t.statement(device, leavingNotice)
}

// HasAsked reports whether a member's request stands. A later grant of its role, as by a new invitation, cancels it.
func (t *Team) HasAsked(device commit.Author) bool {
	m, isMember := t.Members.Find(device)
	for _, i := range t.notices.requests {
		if isMember && t.amendments.Entry(i).Author == device && !t.grantsSince(i, m) {
			return true
		}
	}
	return slices.ContainsFunc(t.notices.farewells, func(f Farewell) bool { return f.Device() == device && t.stands(f) })
}

// RequestsFor returns the standing requests that a device has the role to fulfil.
func (t *Team) RequestsFor(manager commit.Author) (list []Request) {
	for _, m := range t.Members {
		if !t.HasAsked(m.Card.Device) {
			continue
		}
		request := t.RequestOf(m.Card.Device)
		if t.Role(manager) > max(request.Leaving.Highest(), commit.Write) {
			list = append(list, request)
		}
	}
	return list
}

// KeptDocs returns the documents for which the index names a last commit of a device.
func (l *Listing) KeptDocs(device commit.Author) (docs []commit.ID) {
	for key, entries := range l.allKept() {
		if mapOf(entries)[device.String()] != nil {
			docs = appendID(docs, key)
		}
	}
	return docs
}

// HasKept reports whether a document has a device's last commit and can read it, if the index names one. That commit may
// be part of the base. dropped reports whether this device has had a commit, and has compacted it.
func (l *Listing) HasKept(core *crdt.Doc, device commit.Author, dropped func(doc, id commit.ID) bool) bool {
	id, isNamed := l.kept(core.ID(), device)
	switch {
	case !isNamed:
		return true
	case core.Has(id):
		return !slices.Contains(lockedIn(core), id)
	case !core.Compacted():
		return false
	}
	return l.precedesHorizon(core, id) || dropped(core.ID(), id)
}
