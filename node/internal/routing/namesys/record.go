package namesys

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/ipfs/boxo/path"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

const recordsPrefix = "/names/records"

// Record is an IPNS record whose signature was verified.
type Record struct {
	Name     string
	Value    string
	Sequence uint64
	Expires  time.Time
	TTL      time.Duration
	Data     []byte // nil for no record
	Key      string // the label, for an own name
	Pending  bool   // no router has taken it yet
}

func (r Record) exists() bool  { return r.Data != nil }
func (r Record) expired() bool { return time.Now().After(r.Expires) }

// follows reports whether resolvers prefer r to other.
func (r Record) follows(other Record) bool {
	if !r.exists() || !other.exists() {
		return r.exists()
	}
	if r.Sequence != other.Sequence {
		return r.Sequence > other.Sequence
	}
	return r.Expires.After(other.Expires)
}

// parseRecord verifies a record of a name. It may have expired.
func parseRecord(id peer.ID, data []byte) (Record, error) {
	signed, err := ipns.UnmarshalRecord(data)
	if err == nil {
		err = ipns.ValidateWithName(signed, ipns.NameFromPeer(id))
	}
	if err != nil && !errors.Is(err, ipns.ErrExpiredRecord) { // the last check, after the signature's
		return Record{}, invalid("not a record of %s: %w", nameOf(id), err)
	}
	value, valueErr := signed.Value()
	sequence, sequenceErr := signed.Sequence()
	expires, expiresErr := signed.Validity()
	if err := errors.Join(valueErr, sequenceErr, expiresErr); err != nil {
		return Record{}, invalid("unusable record of %s: %w", nameOf(id), err)
	}
	ttl, err := signed.TTL()
	if err != nil {
		ttl = ipns.DefaultRecordTTL
	}
	return Record{Name: nameOf(id), Value: value.String(), Sequence: sequence, Expires: expires, TTL: max(ttl, 0), Data: data}, nil
}

// sign returns a record with the value, sequence number and TTL of r, valid for a lifetime from now.
func sign(key crypto.PrivKey, r Record, lifetime time.Duration) (Record, error) {
	value, err := path.NewPath(r.Value)
	if err != nil {
		return Record{}, invalidError{err}
	}
	signed, err := ipns.NewRecord(key, value, r.Sequence, time.Now().Add(lifetime), r.TTL)
	if err != nil {
		return Record{}, err
	}
	data, err := ipns.MarshalRecord(signed)
	if err != nil {
		return Record{}, err
	}
	if len(data) > ipns.MaxRecordSize {
		return Record{}, invalid("the record would have %d bytes, and the limit is %d: use a shorter path", len(data), ipns.MaxRecordSize)
	}
	return parseRecord(describe("", key).ID, data)
}

// entry is the stored state of a name.
type entry struct {
	Data     []byte        `json:"record,omitempty"`
	Lifetime time.Duration `json:"lifetime,omitempty"` // of each renewal; 0 means LifetimeDefault
	// Pending marks a record that was published here and has reached no router. It is the user's latest word, so
	// it is renumbered if the network turns out to have a higher one.
	Pending bool `json:"pending,omitempty"`
	// Floor is the lowest sequence number of the next Publish. See restore.go.
	Floor uint64 `json:"floor,omitempty"`

	last Record // Data, parsed
}

func entryKey(id peer.ID) ds.Key { return ds.RawKey(recordsPrefix + "/" + hexOf(id)) }

// readEntry returns the entry of a name in a state; it is zero if there is none. A damaged one loses its record,
// and counts as restored.
func readEntry(ctx context.Context, state ds.Read, id peer.ID) (e entry, _ error) {
	text, err := state.Get(ctx, entryKey(id))
	if errors.Is(err, ds.ErrNotFound) {
		return entry{}, nil
	}
	if err != nil {
		return entry{}, fmt.Errorf("read the last record: %w", err)
	}
	err = json.Unmarshal(text, &e)
	if err == nil && e.Data != nil {
		e.last, err = parseRecord(id, e.Data)
	}
	if err != nil {
		return entry{Floor: clockSequence()}, nil
	}
	return e, nil
}

// save stores an entry durably. writing is held.
func (s *System) save(ctx context.Context, id peer.ID, e entry) error {
	e.Data = e.last.Data
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return s.write(ctx, map[ds.Key][]byte{entryKey(id): text})
}

// entryIDs lists the names that have an entry in a state.
func entryIDs(ctx context.Context, state ds.Read) ([]peer.ID, error) {
	var ids []peer.ID
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: recordsPrefix, KeysOnly: true}) {
		if err != nil {
			return nil, err
		}
		raw, _ := hex.DecodeString(ds.RawKey(e.Key).BaseNamespace())
		if id, err := peer.IDFromBytes(raw); err == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// parseName reads the name of a key, with or without /ipns/.
func parseName(text string) (peer.ID, error) {
	if len(text) <= nameSizeMax {
		if name, err := ipns.NameFromString(text); err == nil {
			return name.Peer(), nil
		}
	}
	return "", invalid("%.80q is not an IPNS name, such as k51…", text)
}
