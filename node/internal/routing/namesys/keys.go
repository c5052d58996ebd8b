package namesys

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ipfs/boxo/ipns"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// Self is the label of the node's identity.
	Self = "self"
	// KeysMax limits the keys of a node, each of whose names costs a DHT lookup every few hours.
	KeysMax = 10_000
	// labelSizeMax is in bytes. Every label that Kubo's keystore can hold is shorter.
	labelSizeMax = 255

	// KeysPrefix is where a state has its keys.
	KeysPrefix = "/names/keys"

	// messagePrefix keeps a signed message from passing for a record or a commit. Kubo uses the same.
	messagePrefix = "libp2p-key signed message:"
)

// Key is the public side of a private key.
type Key struct {
	Label  string
	Name   string // in IPNS: the ID in base 36
	ID     peer.ID
	Type   string
	Public crypto.PubKey
}

// slot is the place of a key in the state. One key may have several labels.
type slot struct {
	id    peer.ID
	label string
}

func hexOf[T ~string](s T) string { return hex.EncodeToString([]byte(s)) }
func keysOf(id peer.ID) string    { return KeysPrefix + "/" + hexOf(id) }
func (s slot) key() ds.Key        { return ds.RawKey(keysOf(s.id) + "/" + hexOf(s.label)) }

// nameOf returns the IPNS name of a key.
func nameOf(id peer.ID) string { return ipns.NameFromPeer(id).String() }

// slots lists the keys below a prefix of a state, by label.
func slots(ctx context.Context, state ds.Read, prefix string) ([]slot, error) {
	var all []slot
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: prefix, KeysOnly: true}) {
		if err != nil {
			return nil, err
		}
		first, second, _ := strings.Cut(strings.TrimPrefix(e.Key, KeysPrefix+"/"), "/")
		raw, _ := hex.DecodeString(first)
		label, _ := hex.DecodeString(second)
		if id, err := peer.IDFromBytes(raw); err == nil && len(label) > 0 {
			all = append(all, slot{id, string(label)})
		}
	}
	slices.SortFunc(all, func(a, b slot) int { return cmp.Compare(a.label, b.label) })
	return all, nil
}

func labelled(all []slot, label string) (slot, bool) {
	i := slices.IndexFunc(all, func(s slot) bool { return s.label == label })
	if i < 0 {
		return slot{}, false
	}
	return all[i], true
}

// read returns the key in a slot of a state.
func (s slot) read(ctx context.Context, state ds.Read) (crypto.PrivKey, error) {
	data, err := state.Get(ctx, s.key())
	if errors.Is(err, ds.ErrNotFound) { // removed since it was listed
		return nil, ErrNoKey
	}
	if err != nil {
		return nil, err
	}
	key, err := crypto.UnmarshalPrivateKey(data)
	if err != nil || !s.id.MatchesPrivateKey(key) {
		return nil, fmt.Errorf("the stored key %q is damaged: remove it, and restore it from a backup", s.label)
	}
	return key, nil
}

func describe(label string, key crypto.PrivKey) Key {
	id, _ := peer.IDFromPrivateKey(key) // it fails only for a key that cannot be encoded
	return Key{Label: label, Name: nameOf(id), ID: id, Type: strings.ToLower(key.Type().String()), Public: key.GetPublic()}
}

// summary describes a key that may be damaged, and then has no type.
func (s *System) summary(ctx context.Context, at slot) Key {
	key, err := at.read(ctx, s.o.State)
	if err != nil {
		return Key{Label: at.label, Name: nameOf(at.id), ID: at.id}
	}
	return describe(at.label, key)
}

// checkLabel refuses a label that a stored key cannot have.
func checkLabel(label string) error {
	switch {
	case label == Self:
		return invalid("%q is the node's identity, which cannot be replaced, renamed, removed or exported", Self)
	case label == "" || len(label) > labelSizeMax:
		return invalid("a key's name has 1 to %d bytes", labelSizeMax)
	case !utf8.ValidString(label) || strings.ContainsFunc(label, unicode.IsControl):
		return invalid("a key's name is UTF-8 text without control characters")
	}
	return nil
}

// Keys lists the identity, then the other keys by label.
func (s *System) Keys(ctx context.Context) ([]Key, error) {
	all, err := slots(ctx, s.o.State, KeysPrefix)
	if err != nil {
		return nil, err
	}
	keys := []Key{describe(Self, s.o.Self)}
	for _, at := range all {
		keys = append(keys, s.summary(ctx, at))
	}
	return keys, ctx.Err()
}

// find returns the key with a label, or else with a name. "" means Self.
func (s *System) find(ctx context.Context, label string) (Key, crypto.PrivKey, error) {
	if label == "" || label == Self {
		return describe(Self, s.o.Self), s.o.Self, nil
	}
	all, err := slots(ctx, s.o.State, KeysPrefix)
	if err != nil {
		return Key{}, nil, err
	}
	if at, ok := labelled(all, label); ok {
		key, err := at.read(ctx, s.o.State)
		if err != nil {
			return Key{}, nil, err
		}
		return describe(label, key), key, nil
	}
	name, err := ipns.NameFromString(label)
	if err != nil {
		return Key{}, nil, ErrNoKey
	}
	return s.keyOf(ctx, name.Peer())
}

// keyOf returns the key of a name, or ErrNoKey.
func (s *System) keyOf(ctx context.Context, id peer.ID) (Key, crypto.PrivKey, error) {
	if id.MatchesPrivateKey(s.o.Self) {
		return describe(Self, s.o.Self), s.o.Self, nil
	}
	all, err := slots(ctx, s.o.State, keysOf(id))
	if err != nil || len(all) == 0 {
		return Key{}, nil, cmp.Or(err, ErrNoKey)
	}
	key, err := all[0].read(ctx, s.o.State)
	if err != nil {
		return Key{}, nil, err
	}
	return describe(all[0].label, key), key, nil
}

// Add stores a key durably. Adding a key under the label that it has changes nothing.
func (s *System) Add(ctx context.Context, label string, key crypto.PrivKey) (Key, error) {
	if err := checkLabel(label); err != nil {
		return Key{}, err
	}
	data, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return Key{}, err
	}
	added := describe(label, key)
	s.writing.Lock()
	defer s.writing.Unlock()
	all, err := slots(ctx, s.o.State, KeysPrefix)
	switch old, taken := labelled(all, label); {
	case err != nil:
		return Key{}, err
	case taken && old.id != added.ID:
		return Key{}, ErrKeyExists
	case !taken && len(all) >= KeysMax:
		return Key{}, fmt.Errorf("the limit of %d keys is reached: remove one first", KeysMax)
	}
	if err := s.write(ctx, map[ds.Key][]byte{slot{added.ID, label}.key(): data}); err != nil {
		return Key{}, err
	}
	s.schedule.hurry(added.ID) // its name may have a record here
	return added, nil
}

// stored returns all slots, and the one with a label.
func (s *System) stored(ctx context.Context, label string) ([]slot, slot, error) {
	if err := checkLabel(label); err != nil {
		return nil, slot{}, err
	}
	all, err := slots(ctx, s.o.State, KeysPrefix)
	at, ok := labelled(all, label)
	if err != nil || !ok {
		return nil, slot{}, cmp.Or(err, ErrNoKey)
	}
	return all, at, nil
}

// Export returns a private key in the protobuf encoding or in PEM. It never returns the identity, which also
// signs documents and tickets.
func (s *System) Export(ctx context.Context, label string, pem bool) ([]byte, error) {
	_, at, err := s.stored(ctx, label)
	if err != nil {
		return nil, err
	}
	key, err := at.read(ctx, s.o.State)
	if err != nil {
		return nil, err
	}
	if pem {
		return toPEM(key)
	}
	return crypto.MarshalPrivateKey(key)
}

// Rename gives a key another label. With replace, a key that has that label is removed in the same step.
func (s *System) Rename(ctx context.Context, label, to string, replace bool) (Key, error) {
	if err := checkLabel(to); err != nil {
		return Key{}, err
	}

	s.writing.Lock()
	defer s.writing.Unlock()
	all, from, err := s.stored(ctx, label)
	if err != nil {
		return Key{}, err
	}
	data, err := s.o.State.Get(ctx, from.key())
	if err != nil {
		return Key{}, err
	}

	// One write deletes the old entries (a nil value) and adds the new one.
	changes := map[ds.Key][]byte{from.key(): nil}
	old, taken := labelled(all, to)
	if taken && old != from && !replace {
		return Key{}, ErrKeyExists
	}
	if taken {
		changes[old.key()] = nil
	}
	renamed := slot{from.id, to}
	changes[renamed.key()] = data
	if err := s.write(ctx, changes); err != nil {
		return Key{}, err
	}

	if taken {
		s.erase(ctx, old.id)
	}
	return s.summary(ctx, renamed), nil
}

// Remove deletes a key. Its name is no longer renewed. The last record stays, so that the sequence continues if the
// key comes back.
func (s *System) Remove(ctx context.Context, label string) (Key, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, at, err := s.stored(ctx, label)
	if err != nil {
		return Key{}, err
	}
	removed := s.summary(ctx, at)
	if err := s.write(ctx, map[ds.Key][]byte{at.key(): nil}); err != nil {
		return Key{}, err
	}
	s.erase(ctx, at.id)
	return removed, nil
}

// erase removes the bytes of a deleted key from the disk, unless it has another label. writing is held.
func (s *System) erase(ctx context.Context, id peer.ID) {
	left, err := slots(ctx, s.o.State, keysOf(id))
	if err == nil && len(left) == 0 && s.o.Erase != nil {
		err = s.o.Erase(ctx, []string{keysOf(id) + "/"})
	}
	if err != nil {
		s.o.Logger.Warn("the bytes of a removed key remain in the state database", "name", nameOf(id), "err", err)
	}
}

// Sign signs a message with the key that has a label or a name.
func (s *System) Sign(ctx context.Context, label string, message []byte) (Key, []byte, error) {
	about, key, err := s.find(ctx, label)
	if err != nil {
		return Key{}, nil, err
	}
	signature, err := key.Sign(append([]byte(messagePrefix), message...))
	return about, signature, err
}

// Verify reports whether a signature is from Sign with that key.
func Verify(key crypto.PubKey, message, signature []byte) bool {
	ok, err := key.Verify(append([]byte(messagePrefix), message...), signature)
	return ok && err == nil
}
