package main

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Limits on the memory that untrusted peers can use in a roster.
const (
	peopleMax = 1000
	nameMax   = 64 // bytes
)

// Person is an online user.
type Person struct {
	Name   string
	Cursor int
}

// state is a user's heartbeat.
type state struct {
	Person
	Gone bool
	Time int64 // Unix nanoseconds by the sender's clock; orders one sender's heartbeats
}

// decode parses a received state.
func decode(data []byte) (s state, ok bool) {
	err := json.Unmarshal(data, &s)
	return s, err == nil && len(s.Name) <= nameMax
}

// roster tracks the online users. It has no clock: callers pass the time.
type roster map[peer.ID]heard

type heard struct {
	state
	at time.Time
}

// hear records a heartbeat and reports whether it changed anything. Gossip may reorder heartbeats.
func (r roster) hear(now time.Time, from peer.ID, s state) bool {
	last, known := r[from]
	if known && s.Time <= last.Time || !known && len(r) >= peopleMax {
		return false
	}
	r[from] = heard{s, now}
	return !known || s.Person != last.Person || s.Gone != last.Gone
}

// expire drops users silent for ttl, and reports whether any was online. A user who has left is
// kept until then too, so that a delayed heartbeat cannot revive them.
func (r roster) expire(now time.Time, ttl time.Duration) (changed bool) {
	for id, h := range r {
		if now.Sub(h.at) >= ttl {
			delete(r, id)
			changed = changed || !h.Gone
		}
	}
	return changed
}

// here returns the online users, sorted by name.
func (r roster) here() []Person {
	var people []Person
	for _, h := range r {
		if !h.Gone {
			people = append(people, h.Person)
		}
	}
	slices.SortFunc(people, func(a, b Person) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Cursor, b.Cursor))
	})
	return people
}
