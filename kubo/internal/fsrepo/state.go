package fsrepo

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/ipld/go-ipld-prime/codec/dagcbor"
	"github.com/ipld/go-ipld-prime/node/basicnode"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// record is an entry of LevelDB. Its value is valid until the next one is read.
type record struct {
	key   string // without the prefix
	value []byte
}

// records yields the entries below a prefix. An error ends them.
func (r *Repo) records(prefix string) iter.Seq2[record, error] {
	return func(yield func(record, error) bool) {
		it := r.db.NewIterator(util.BytesPrefix([]byte(prefix)), nil)
		defer it.Release()
		for it.Next() {
			if !yield(record{strings.TrimPrefix(string(it.Key()), prefix), it.Value()}, nil) {
				return
			}
		}
		if err := it.Error(); err != nil {
			yield(record{}, fmt.Errorf("read %s in Kubo's LevelDB: %w", prefix, err))
		}
	}
}

// Pin is a pin of Kubo.
type Pin struct {
	Cid    cid.Cid
	Name   string
	Direct bool // of one block, without its links
}

// Pins yields the pins, from their records: Kubo's indexes are stale after a crash. An error stands for one or more
// pins that cannot be read.
func (r *Repo) Pins() iter.Seq2[Pin, error] {
	return func(yield func(Pin, error) bool) {
		for rec, err := range r.records("/pins/pin/") {
			var p Pin
			if err == nil {
				if p, err = decodePin(rec.value); err != nil {
					err = fmt.Errorf("read Kubo's pin record %s: %w", rec.key, err)
				}
			}
			if !yield(p, err) {
				return
			}
		}
	}
}

func decodePin(value []byte) (p Pin, _ error) {
	b := basicnode.Prototype.Map.NewBuilder()
	if err := dagcbor.Decode(b, bytes.NewReader(value)); err != nil {
		return p, err
	}
	fields := b.Build()
	root, rootErr := fields.LookupByString("cid")
	mode, modeErr := fields.LookupByString("mode")
	if err := errors.Join(rootErr, modeErr); err != nil {
		return p, err
	}
	if name, err := fields.LookupByString("name"); err == nil {
		p.Name, _ = name.AsString() // the pin matters more than its name
	}
	const recursive, direct = 0, 1
	switch m, err := mode.AsInt(); {
	case err != nil, m != recursive && m != direct:
		return p, errors.New("it is neither recursive nor direct")
	case m == direct:
		p.Direct = true
	}
	binary, err := root.AsBytes()
	if err == nil {
		p.Cid, err = cid.Cast(binary)
	}
	return p, err
}

// MFSRoot returns the root of MFS, or cid.Undef if there is none.
func (r *Repo) MFSRoot() (cid.Cid, error) {
	value, err := r.db.Get([]byte("/local/filesroot"), nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return cid.Undef, nil
	}
	var root cid.Cid
	if err == nil {
		root, err = cid.Cast(value)
	}
	if err != nil {
		return cid.Undef, fmt.Errorf("read Kubo's MFS root: %w", err)
	}
	return root, nil
}

// NameRecord is the last IPNS record that Kubo has published for a key.
type NameRecord struct {
	Name   peer.ID
	Record []byte
}

// NameRecords yields the published records. An error stands for one or more that cannot be read.
func (r *Repo) NameRecords() iter.Seq2[NameRecord, error] {
	return func(yield func(NameRecord, error) bool) {
		for rec, err := range r.records("/ipns/") {
			var id []byte
			if err == nil {
				if id, err = keyEncoding().DecodeString(rec.key); err != nil {
					err = fmt.Errorf("read Kubo's IPNS record %s: %w", rec.key, err)
				}
			}
			if !yield(NameRecord{peer.ID(id), bytes.Clone(rec.value)}, err) {
				return
			}
		}
	}
}
