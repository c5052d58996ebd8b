package namesys

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Defaults of a record, as in Kubo. The lifetime is also how long a DHT server keeps a record.
const (
	LifetimeDefault = ipns.DefaultRecordLifetime
	TTLDefault      = ipns.DefaultRecordTTL
)

// PublishOptions configure Publish. node.PublishOptions describes them.
type PublishOptions struct {
	Key      string
	Lifetime time.Duration
	TTL      time.Duration
	Sequence uint64
	Local    bool
}

// ttl returns the TTL that the options ask for.
func (o PublishOptions) ttl(lifetime time.Duration) (time.Duration, error) {
	switch {
	case lifetime < 0:
		return 0, invalid("the lifetime %s is negative", lifetime)
	case o.TTL > lifetime:
		return 0, invalid("the TTL %s is longer than the lifetime %s", o.TTL, lifetime)
	case o.TTL == 0:
		return min(TTLDefault, lifetime), nil
	}
	return max(o.TTL, 0), nil
}

// next returns the lowest sequence number above the entry and a record from the network.
func (e entry) next(found Record) (uint64, error) {
	next := e.Floor
	for _, r := range []Record{e.last, found} {
		if r.exists() && r.Sequence >= math.MaxInt64 { // a record holds it as a signed number
			return 0, fmt.Errorf("%w, which has the highest possible one: publish with another key", ErrSequence)
		}
		if r.exists() {
			next = max(next, r.Sequence+1)
		}
	}
	return next, nil
}

// Publish points a name at a path. The record is durable when Publish returns without an error. If no router took
// it, it is Pending, and Run sends it later.
func (s *System) Publish(ctx context.Context, value string, o PublishOptions) (Record, error) {
	about, _, err := s.find(ctx, o.Key)
	if err != nil {
		return Record{}, fmt.Errorf("key %q: %w", o.Key, err)
	}
	o.Lifetime = cmp.Or(o.Lifetime, LifetimeDefault)
	if o.TTL, err = o.ttl(o.Lifetime); err != nil {
		return Record{}, err
	}
	if o.Sequence > math.MaxInt64 {
		return Record{}, invalid("the highest sequence number is %d", int64(math.MaxInt64))
	}

	// The network may have a later record than this repo, and the new one must supersede it.
	var found Record
	if !o.Local {
		found, _ = s.search(ctx, about.ID) // if the network cannot be asked, it will not take the record either
	}
	if err := ctx.Err(); err != nil {
		return Record{}, err
	}

	// The record is stored before it is sent, so that a crash cannot lead to two records with one sequence number.
	r, err := s.commit(ctx, about.ID, value, found, o)
	if err != nil {
		return Record{}, err
	}
	r.Key, r.Pending = about.Label, o.Local || s.send(ctx, about.ID, r) != nil

	if r.Pending {
		s.schedule.hurry(about.ID)
	} else {
		s.schedule.notAfter(about.ID, now().Add(renewalPeriod(o.Lifetime)))
	}
	return r, nil
}

// commit signs and stores the next record of a name.
func (s *System) commit(ctx context.Context, id peer.ID, value string, found Record, o PublishOptions) (Record, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, key, err := s.keyOf(ctx, id) // it may have been removed during the search
	if err != nil {
		return Record{}, err
	}
	e, err := readEntry(ctx, s.o.State, id)
	if err != nil {
		return Record{}, err
	}
	next, err := e.next(found)
	if err != nil {
		return Record{}, err
	}
	if o.Sequence != 0 && o.Sequence < next {
		return Record{}, fmt.Errorf("%w: use %d or more, not %d", ErrSequence, next, o.Sequence)
	}
	r, err := sign(key, Record{Value: value, Sequence: max(next, o.Sequence), TTL: o.TTL}, o.Lifetime)
	if err != nil {
		return Record{}, err
	}
	return r, s.save(ctx, id, entry{last: r, Lifetime: o.Lifetime, Pending: true})
}

// send gives an own record to the routers, and notes that it is no longer pending.
func (s *System) send(ctx context.Context, id peer.ID, r Record) error {
	s.cache.put(id, r)
	if err := s.put(ctx, id, r); err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	e, err := readEntry(ctx, s.o.State, id)
	if err == nil && e.Pending && bytes.Equal(e.Data, r.Data) {
		e.Pending = false
		err = s.save(ctx, id, e)
	}
	if err != nil { // the next renewal clears Pending
		s.o.Logger.Debug("note that a name was published", "name", r.Name, "err", err)
	}
	return nil
}

// Import makes a record, even an expired one, the last of its name, unless a later one is stored. The sequence
// continues from it, and it is renewed while its key is here.
func (s *System) Import(ctx context.Context, name string, data []byte) (Record, error) {
	id, r, err := parseNamed(name, data)
	if err != nil {
		return Record{}, err
	}
	return s.merge(ctx, id, r)
}

func parseNamed(name string, data []byte) (peer.ID, Record, error) {
	id, err := parseName(name)
	if err != nil {
		return "", Record{}, err
	}
	r, err := parseRecord(id, bytes.Clone(data))
	return id, r, err
}

// merge stores r if it follows the last record of its name, and returns the later of the two.
func (s *System) merge(ctx context.Context, id peer.ID, r Record) (Record, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	e, err := readEntry(ctx, s.o.State, id)
	if err != nil || !r.follows(e.last) {
		return e.last, err
	}
	if err := s.save(ctx, id, entry{last: r, Lifetime: e.Lifetime, Floor: e.Floor}); err != nil {
		return Record{}, err
	}
	s.schedule.hurry(id)
	return r, nil
}

// Put sends a record that was signed elsewhere to the routers, once. It refuses one that has expired or is
// superseded. If the key is here, the record is also imported.
func (s *System) Put(ctx context.Context, name string, data []byte) (Record, error) {
	id, r, err := parseNamed(name, data)
	if err != nil {
		return Record{}, err
	}
	if r.expired() {
		return Record{}, invalid("the record expired at %s", r.Expires.Format(time.RFC3339))
	}
	if known, _ := s.lookup(ctx, id, true); known.follows(r) {
		return Record{}, fmt.Errorf("%w: the record has %d, and the name %d", ErrSequence, r.Sequence, known.Sequence)
	}
	_, _, err = s.keyOf(ctx, id)
	if err == nil {
		_, err = s.merge(ctx, id, r)
	}
	if err != nil && !errors.Is(err, ErrNoKey) {
		return Record{}, err
	}
	s.cache.put(id, r)
	r.Pending = s.put(ctx, id, r) != nil
	return r, ctx.Err()
}

// Published lists the last record of each key that has one, in the order of Keys.
func (s *System) Published(ctx context.Context) ([]Record, error) {
	keys, err := s.Keys(ctx)
	if err != nil {
		return nil, err
	}
	var all []Record
	for _, k := range keys {
		e, err := readEntry(ctx, s.o.State, k.ID)
		if err != nil {
			return nil, err
		}
		if r := e.last; r.exists() {
			r.Key, r.Pending = k.Label, e.Pending
			all = append(all, r)
		}
	}
	return all, nil
}
