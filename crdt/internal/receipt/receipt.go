// Package receipt reads the record that a page keeps of its merges of a twin, and decides which of them stand. Package
// absorb writes the merges, and package repair withdraws those that have lost.
//
// The record lies among the members' names, which every release hides from apps and exports:
//
//	$merged:TWIN/KEY            a receipt: see Receipt.Encode
//	$merged:TWIN/KEY.withdrawn  true, once that merge is withdrawn
//	$merged:TWIN/NUMBER         the receipt from the digest on, numbered from 0: all that release 0.6.0 reads and writes
//	$merged:TWIN/HASH           a tally: the sum that merges have added to the counter whose path has this hash
//	$merged:TWIN/HASH.given     the amount of that counter which the page has from their template
//
// Invariant: the merges that stand form a chain, and follow from the page's state alone.
package receipt

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

const (
	recordPrefix = "$merged:"
	markerPrefix = marker.Migration + recordPrefix

	withdrawnSuffix = ".withdrawn"

	keySize = 8
	idSize  = len(commit.ID{})
)

// Key names a receipt, or is the beginning of a page's ID. The zero Key stands for none.
type Key [keySize]byte

func (k Key) String() string { return hex.EncodeToString(k[:]) }

func parseKey(text string) (Key, bool) {
	data, err := hex.DecodeString(text)
	if err != nil || len(data) != keySize {
		return Key{}, false
	}
	return Key(data), Key(data) != Key{} && Key(data).String() == text
}

// A Receipt names a version of the twin that a merge has read.
type Receipt struct {
	Key        Key
	Commit     int // that has written it
	Withdrawn  bool
	Withdrawer int   // the commit that has marked it so
	Parent     Key   // the last receipt that stood for its author
	Page       Key   // into which the twin was merged
	Omitted    []Key // the twin's own merges, whose insertions were not read
	Digest     commit.Digest
	Gen        uint64 // the twin's greatest; it tells heads that are compacted from those that have yet to arrive
	Heads      []commit.ID
}

// Encode returns the value of a receipt's register:
//
//	parent (8 bytes); page (8); the omitted (8 each); 8 zeros; digest (32); generation (8, big-endian); heads (32 each)
func (r Receipt) Encode() []byte {
	var header []byte
	for _, key := range slices.Concat([]Key{r.Parent, r.Page}, r.Omitted, []Key{{}}) {
		header = append(header, key[:]...)
	}
	return r.encodeAfter(header)
}

// EncodeNumbered returns that of its numbered register.
func (r Receipt) EncodeNumbered() []byte { return r.encodeAfter(nil) }

func (r Receipt) encodeAfter(header []byte) []byte {
	data := binary.BigEndian.AppendUint64(append(header, r.Digest[:]...), r.Gen)
	for _, id := range r.Heads {
		data = append(data, id[:]...)
	}
	value, _ := commit.AppendValue(nil, data) // bytes are a valid value
	return value
}

func bytesOf(dot state.Dot) []byte {
	data, _ := commit.Value([]byte(dot.Value)).([]byte)
	return data
}

func decode(data []byte) (r Receipt, ok bool) {
	var header []Key
	for ; len(data) >= keySize; data = data[keySize:] {
		if len(header) >= 2 && Key(data) == (Key{}) {
			r, ok = decodeNumbered(data[keySize:])
			r.Parent, r.Page, r.Omitted = header[0], header[1], header[2:]
			return r, ok
		}
		header = append(header, Key(data))
	}
	return r, false
}

func decodeNumbered(data []byte) (r Receipt, ok bool) {
	const heads = sha256.Size + 8
	if len(data) <= heads || len(data[heads:])%idSize != 0 {
		return r, false
	}
	r = Receipt{Digest: commit.Digest(data), Gen: binary.BigEndian.Uint64(data[heads-8:])}
	for id := range slices.Chunk(data[heads:], idSize) {
		r.Heads = append(r.Heads, commit.ID(id))
	}
	return r, true
}

// Record is what a page knows of its merges of one twin.
type Record struct {
	Twin     string    // its ID
	Standing []Receipt // the latest last
	Lost     []Receipt
	Free     int       // the first missing number
	numbered []Receipt // the last ones before it that have no key
}

// Path returns the names that lead to the record's map.
func (r Record) Path() []state.Name {
	return []state.Name{{Key: docitem.NamesKey, Kind: commit.Map}, {Key: recordPrefix + r.Twin, Kind: commit.Map}}
}

// PathOf returns those that lead to a receipt.
func (r Record) PathOf(key Key) []state.Name {
	return append(r.Path(), state.Name{Key: key.String(), Kind: commit.Register})
}

// WithdrawalOf returns those that lead to the mark of a withdrawn receipt.
func (r Record) WithdrawalOf(key Key) []state.Name {
	return append(r.Path(), state.Name{Key: key.String() + withdrawnSuffix, Kind: commit.Register})
}

// TallyOf returns those that lead to the tally of a counter.
func (r Record) TallyOf(counter []state.Name) []state.Name {
	return append(r.Path(), state.Name{Key: hashOf(counter), Kind: commit.Counter})
}

// GivenOf returns those that lead to the amount that a counter has from the template.
func (r Record) GivenOf(counter []state.Name) []state.Name {
	return append(r.Path(), state.Name{Key: hashOf(counter) + ".given", Kind: commit.Register})
}

func hashOf(path []state.Name) string {
	hash := sha256.Sum256([]byte(state.PathKey(path)))
	return hex.EncodeToString(hash[:16])
}

// Read returns a page's record of a twin. It skips malformed receipts.
func Read(root *state.Object, page commit.ID, twin string) Record {
	r := Record{Twin: twin}
	o := root.Descend(r.Path())
	if o == nil {
		return r
	}
	all := receiptsIn(o)
	r.Free, r.numbered = lastNumbered(o)
	r.numbered = slices.DeleteFunc(r.numbered, func(n Receipt) bool {
		return slices.ContainsFunc(all, func(x Receipt) bool { return slices.Equal(x.Heads, n.Heads) })
	})

	best := make(map[Key]Receipt) // by parent
	for _, x := range all {
		if rival, ok := best[x.Parent]; !x.Withdrawn && (!ok || x.beats(rival, Key(page[:]))) {
			best[x.Parent] = x
		}
	}
	stands := make(map[Key]bool)
	for x, ok := best[Key{}]; ok; x, ok = best[x.Key] { // each key has one parent, so no cycle is reached
		r.Standing = append(r.Standing, x)
		stands[x.Key] = true
	}
	r.Lost = slices.DeleteFunc(all, func(x Receipt) bool { return stands[x.Key] })
	return r
}

// beats ranks rivals. A receipt that has come with another twin wins, since its part of that merge cannot be withdrawn.
func (r Receipt) beats(rival Receipt, page Key) bool {
	if (r.Page == page) != (rival.Page == page) {
		return rival.Page == page
	}
	return cmp.Or(cmp.Compare(r.Gen, rival.Gen), bytes.Compare(r.Key[:], rival.Key[:])) > 0
}

func receiptsIn(record *state.Object) (list []Receipt) {
	for _, o := range record.Children() {
		key, ok := parseKey(o.Name.Key)
		if !ok || o.Name.Kind != commit.Register || !o.Content.Live() {
			continue
		}

		// Several values are one receipt that was passed on twice, or forged. All replicas take the same.
		dot := slices.MaxFunc(o.Content.(*state.Register).Dots, func(a, b state.Dot) int { return strings.Compare(a.Value, b.Value) })
		r, ok := decode(bytesOf(dot))
		if !ok {
			continue
		}
		r.Key, r.Commit = key, dot.Commit
		if mark := record.Child(state.Name{Key: o.Name.Key + withdrawnSuffix, Kind: commit.Register}); mark != nil && mark.Content.Live() {
			r.Withdrawn, r.Withdrawer = true, mark.Content.(*state.Register).Dots[0].Commit
		}
		list = append(list, r)
	}
	return list
}

// lastNumbered returns the first missing number, and the concurrent receipts before it.
func lastNumbered(record *state.Object) (free int, list []Receipt) {
	at := func(number int) *state.Object {
		return record.Child(state.Name{Key: strconv.Itoa(number), Kind: commit.Register})
	}
	for at(free).IsThere() {
		free++
	}
	if free == 0 {
		return 0, nil
	}
	for _, dot := range at(free - 1).Content.(*state.Register).Dots {
		if r, ok := decodeNumbered(bytesOf(dot)); ok {
			list = append(list, r)
		}
	}
	return free, list
}

// twins returns the twins of which a page has records.
func twins(root *state.Object) (ids []string) {
	names := root.Child(state.Name{Key: docitem.NamesKey, Kind: commit.Map})
	if names == nil {
		return nil
	}
	for _, o := range names.Children() {
		if twin, ok := strings.CutPrefix(o.Name.Key, recordPrefix); ok && o.Name.Kind == commit.Map {
			ids = append(ids, twin)
		}
	}
	return ids
}

// HasAny reports whether a page has a record.
func HasAny(root *state.Object) bool { return len(twins(root)) > 0 }

// All returns a page's records of all its twins.
func All(root *state.Object, page commit.ID) (records []Record) {
	for _, twin := range twins(root) {
		records = append(records, Read(root, page, twin))
	}
	return records
}

// Latest returns the last receipt that stands, or the zero one.
func (r Record) Latest() Receipt {
	if len(r.Standing) == 0 {
		return Receipt{}
	}
	return r.Standing[len(r.Standing)-1]
}

// Last returns the receipts whose versions together are what the page has of the twin.
func (r Record) Last() []Receipt {
	return slices.Concat(r.Standing[max(len(r.Standing)-1, 0):], r.numbered)
}

// Marker returns the marker of the merge that writes a receipt.
func (r Record) Marker(key Key) string { return markerPrefix + r.Twin + "/" + key.String() }

// IsMerge reports whether a marker is that of a merge of this twin, by any release.
func (r Record) IsMerge(m string) bool { return strings.HasPrefix(m, markerPrefix+r.Twin) }

// Loser returns the receipt of the merge with a marker, if that has lost.
func (r Record) Loser(m string) (Receipt, bool) {
	twin, key, _ := ParseMarker(m)
	i := slices.IndexFunc(r.Lost, func(x Receipt) bool { return x.Key == key })
	if twin != r.Twin || i < 0 {
		return Receipt{}, false
	}
	return r.Lost[i], true
}

// Pending returns the merges into a page that have lost, and have yet to be withdrawn.
func (r Record) Pending(page commit.ID) []Receipt {
	return slices.DeleteFunc(slices.Clone(r.Lost), func(x Receipt) bool { return x.Withdrawn || x.Page != Key(page[:]) })
}

// IsAnyMerge reports whether a marker is that of a merge of any twin, by any release.
func IsAnyMerge(m string) bool { return strings.HasPrefix(m, markerPrefix) }

// ParseMarker is the reverse of [Record.Marker]. To it a merge of release 0.6.0 is a migration like any other.
func ParseMarker(m string) (twin string, key Key, ok bool) {
	rest, isMerge := strings.CutPrefix(m, markerPrefix)
	twin, text, _ := strings.Cut(rest, "/")
	key, ok = parseKey(text)
	if !ok || !isMerge {
		return "", Key{}, false
	}
	return twin, key, true
}

// TwinAt returns the twin in whose record an object lies.
func TwinAt(path []state.Name) (twin string, ok bool) {
	if len(path) != 3 || path[0].Key != docitem.NamesKey {
		return "", false
	}
	return strings.CutPrefix(path[1].Key, recordPrefix)
}
