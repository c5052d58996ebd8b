package dht

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	ds "github.com/ipfs/go-datastore"
)

// subtree is the set of keys whose leading bits, 16 at most, equal index.
type subtree struct{ bits, index int }

// start returns the position of the subtree's first key, as a share of the key space.
func (t subtree) start() float64 { return math.Ldexp(float64(t.index), -t.bits) }

// providedIn yields the published entries of a subtree, and reads no others.
func (j *journal) providedIn(ctx context.Context, t subtree) entries {
	digits := (t.bits + 3) / 4
	spare := 4*digits - t.bits // bits of the last digit that the subtree leaves open
	return func(yield func(entry, error) bool) {
		for prefix := t.index << spare; prefix < (t.index+1)<<spare; prefix++ {
			path := journalDone
			for i := digits - 1; i >= 0; i-- {
				path += fmt.Sprintf("/%x", (prefix>>(4*i))&0xf)
			}
			for e, err := range j.provided(ctx, path) {
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// journalNetwork names the network to which the journal's times refer:
//
//	/journal/network → time | name
//
// time is eight bytes of Unix seconds, big endian. Releases up to 0.3.0 did not write this key, nor the times of renewals.
const journalNetwork = "/journal/network"

// journalCerts has the same form, with the hashes of the node's certificates for a name.
const journalCerts = "/journal/certificates"

// joinNetwork returns since when records have been published in a network.
func (j *journal) joinNetwork(ctx context.Context, name networkName, now time.Time) (since time.Time, err error) {
	return j.since(ctx, ds.RawKey(journalNetwork), string(name), now)
}

// useCerts returns since when records have been published with some certificates.
func (j *journal) useCerts(ctx context.Context, hashes string, now time.Time) (since time.Time, err error) {
	return j.since(ctx, ds.RawKey(journalCerts), hashes, now)
}

// since returns since when a key has had a name. That is now if it had another or none, and also after an error. It does
// not sync: after a crash the records are sent again.
func (j *journal) since(ctx context.Context, key ds.Key, name string, now time.Time) (since time.Time, err error) {
	const timeSize = 8
	now = now.Truncate(time.Second)
	value, err := j.store.Get(ctx, key)
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return now, err
	}
	if len(value) >= timeSize && string(value[timeSize:]) == name {
		since = time.Unix(int64(binary.BigEndian.Uint64(value)), 0)
		if !since.After(now) {
			return since, nil
		}
	}
	value = binary.BigEndian.AppendUint64(nil, uint64(now.Unix()))
	return now, j.store.Put(ctx, key, append(value, name...))
}
