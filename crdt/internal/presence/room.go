// Package presence spreads the short-lived states of a document's members, such as their cursors. It has no clock,
// lock, disk or network. Read room.go first; flood.go exchanges the records.
//
// Each device signs one record of all its sessions, and members flood the newest record of each device. A member keeps
// the signed sequence number of a lapsed record, and answers an older record with it. That ends a replay, and tells a
// device whose clock was set back where to continue.
//
// Invariant: a state goes only to devices that its author knew as readers when it signed.
package presence

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

const (
	// Pace is the least time between two steps, and so between two records of a device on one link. Twenty a second
	// make a cursor look smooth.
	Pace = 50 * time.Millisecond
	// ageSlack is by how much two copies of a record differ in age through delays alone.
	ageSlack = time.Second
)

var (
	// ErrLimit means that a session was refused.
	ErrLimit = errors.New("presence exceeds a limit")
	// ErrForged means that a record lacks its device's signature. No honest member forwards one.
	ErrForged = errors.New("presence has a wrong signature")
)

// Entry is a session that is present. State must not be changed.
type Entry struct {
	Device  commit.Author
	Session string
	State   []byte
}

// Room is the presence in one document, as one device sees it.
type Room struct {
	topic   [32]byte
	key     ed25519.PrivateKey
	self    commit.Author
	readers []commit.Author // sorted, with self
	digest  wire.Digest     // of readers

	own     map[string]session
	seq     uint64 // the highest that this device is known to have signed
	changed bool   // own needs a new record
	records map[commit.Author]*record
	stepped time.Time
}

type session struct {
	state []byte
	end   time.Time
}

// record is the newest presence of a device. It is current for PresenceLife after its arrival, and then retired.
type record struct {
	wire.Presence
	arrived time.Time
	signed  time.Time              // estimated from the age; never after arrived
	told    map[commit.Author]bool // the peers that have it; nil once it is retired
	behind  map[commit.Author]bool // the peers that have sent an older one, and need an answer
}

// NewRoom returns the empty room of a document's topic, for the device with this key.
func NewRoom(topic [32]byte, key ed25519.PrivateKey) *Room {
	return &Room{topic: topic, key: key, self: commit.AuthorOf(key), records: make(map[commit.Author]*record)}
}

func compare(a, b commit.Author) int { return bytes.Compare(a[:], b[:]) }

// SetReaders names the other members that have a key. The presence of all other devices ends.
func (r *Room) SetReaders(others []commit.Author) {
	r.readers = append(slices.Clone(others), r.self)
	slices.SortFunc(r.readers, compare)
	h := sha256.New()
	for _, a := range r.readers {
		h.Write(a[:])
	}
	r.digest = wire.Digest(h.Sum(nil))
	r.changed = r.changed || len(r.own) > 0
	maps.DeleteFunc(r.records, func(a commit.Author, _ *record) bool { return !r.reads(a) })
}

func (r *Room) reads(a commit.Author) bool {
	_, ok := slices.BinarySearchFunc(r.readers, a, compare)
	return ok
}

// Set starts or renews a session of this device. A nil state ends it.
func (r *Room) Set(now time.Time, name string, state []byte) error {
	r.expireOwn(now)
	if state == nil {
		_, had := r.own[name]
		r.changed = r.changed || had
		delete(r.own, name)
		return nil
	}
	count, size := 1, len(state)
	for other, s := range r.own {
		if other != name {
			count, size = count+1, size+len(s.state)
		}
	}
	switch {
	case len(name) > wire.SessionNameSizeMax || !utf8.ValidString(name):
		return fmt.Errorf("%w: a session's name is up to %d bytes of UTF-8", ErrLimit, wire.SessionNameSizeMax)
	case len(state) > wire.StateSizeMax:
		return fmt.Errorf("%w: the state has %d bytes, and may have %d", ErrLimit, len(state), wire.StateSizeMax)
	case count > wire.SessionsMax:
		return fmt.Errorf("%w: this device has %d sessions already", ErrLimit, wire.SessionsMax)
	case size > wire.StatesSizeMax:
		return fmt.Errorf("%w: the states of this device have %d bytes together, and may have %d", ErrLimit, size, wire.StatesSizeMax)
	}
	if r.own == nil {
		r.own = make(map[string]session)
	}
	r.own[name], r.changed = session{bytes.Clone(state), now.Add(wire.PresenceLife)}, true
	return nil
}

// Publishes reports whether this device has a record to send.
func (r *Room) Publishes() bool {
	if r.changed {
		return true
	}
	own := r.records[r.self]
	return own != nil && own.told != nil
}

// Leave ends all sessions of this device. The next step is not paced.
func (r *Room) Leave() {
	r.own, r.changed, r.stepped = nil, r.changed || len(r.own) > 0, time.Time{}
}

// expireOwn needs no new record: the last one has the life of each session.
func (r *Room) expireOwn(now time.Time) {
	maps.DeleteFunc(r.own, func(_ string, s session) bool { return !now.Before(s.end) })
}

// List returns the sessions that are present, sorted by device and name.
func (r *Room) List(now time.Time) (list []Entry) {
	for _, device := range r.readers {
		if device == r.self {
			for _, s := range r.ownSessions(now) {
				list = append(list, Entry{device, s.Name, s.State})
			}
		} else if x := r.records[device]; x != nil {
			for _, s := range x.Sessions {
				if now.Before(x.signed.Add(s.Life)) {
					list = append(list, Entry{device, s.Name, s.State})
				}
			}
		}
	}
	return list
}

func (r *Room) ownSessions(now time.Time) (list []wire.Session) {
	r.expireOwn(now)
	for _, name := range slices.Sorted(maps.Keys(r.own)) {
		list = append(list, wire.Session{Name: name, Life: r.own[name].end.Sub(now), State: r.own[name].state})
	}
	return list
}
