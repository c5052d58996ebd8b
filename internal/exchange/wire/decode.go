package wire

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
)

// Decode reads one message, without its length prefix. Payloads are slices of
// buf, which must not be changed afterwards. Entries and presences that name
// nothing we could ever have (identity CIDs, CIDs over block.CIDSizeMax) are
// left out. A message that does not fit one Message is ErrLimit; see DecodeParts.
func Decode(buf []byte) (Message, error) {
	d := decoder{spill: func(Message) error { return fmt.Errorf("too many entries, presences or blocks: %w", ErrLimit) }}
	d.message(buf)
	if d.err != nil {
		return Message{}, d.err
	}
	return d.Message, nil
}

// DecodeParts is Decode for any message that the specification allows. It passes the message to
// take in order, in as many parts as the limits of a Message require. Only the first part with
// entries can be Full. An error of take ends the decoding and is returned.
func DecodeParts(buf []byte, take func(Message) error) error {
	d := decoder{spill: take}
	d.message(buf)
	if d.err != nil {
		return d.err
	}
	return take(d.Message)
}

// decoder builds a Message. After the first error it yields no more fields.
type decoder struct {
	Message
	spill func(Message) error // takes a Message that has no room left
	err   error
}

func (d *decoder) fail(err error) { d.err = cmp.Or(d.err, err) }

// makeRoom begins a new Message if a list of n elements has no room for another.
func (d *decoder) makeRoom(n, most int) {
	if n == most && d.err == nil {
		d.err = d.spill(d.Message)
		d.Message = Message{}
	}
}

func (d *decoder) message(buf []byte) {
	for key, v := range d.fields(buf) {
		switch key {
		case keyWantlist:
			d.wantlist(v.bytes)
		case keyBlocks:
			d.block(Payload{Prefix: v0, Data: v.bytes})
		case keyPayload:
			d.payload(v.bytes)
		case keyPresence:
			d.presence(v.bytes)
		case keyPending:
			d.Pending = int(max(0, int32(v.number)))
		}
	}
}

func (d *decoder) wantlist(buf []byte) {
	for key, v := range d.fields(buf) { // first, since encoders put the flag after the entries
		if key == keyFull {
			d.Full = v.number != 0
		}
	}
	for key, v := range d.fields(buf) {
		if key == keyEntry {
			d.entry(v.bytes)
		}
	}
}

func (d *decoder) entry(buf []byte) {
	d.makeRoom(len(d.Entries), EntriesMax)
	var e Entry
	var name []byte
	for key, v := range d.fields(buf) {
		switch key {
		case keyCid:
			name = v.bytes
		case keyPriority:
			e.Priority = int32(v.number)
		case keyCancel:
			e.Cancel = v.number != 0
		case keyWantType:
			e.Have = v.number == 1
		case keySendDont:
			e.SendDontHave = v.number != 0
		}
	}
	e.Cid = d.cid(name)
	if e.Cid.Defined() {
		d.Entries = append(d.Entries, e)
	}
}

func (d *decoder) presence(buf []byte) {
	d.makeRoom(len(d.Presences), PresencesMax)
	p := Presence{Have: true}
	var name []byte
	for key, v := range d.fields(buf) {
		switch key {
		case keyCid:
			name = v.bytes
		case keyHaveOrNot:
			p.Have = v.number == 0
		}
	}
	p.Cid = d.cid(name)
	if p.Cid.Defined() {
		d.Presences = append(d.Presences, p)
	}
}

func (d *decoder) payload(buf []byte) {
	var prefix, data []byte
	for key, v := range d.fields(buf) {
		switch key {
		case keyPrefix:
			prefix = v.bytes
		case keyData:
			data = v.bytes
		}
	}
	switch p, ok := readPrefix(prefix); {
	case !ok:
		d.fail(fmt.Errorf("block prefix: %w", ErrMalformed))
	case p.MhType != multihash.IDENTITY: // an inline block is never requested
		d.block(Payload{Prefix: p, Data: data})
	}
}

func (d *decoder) block(p Payload) {
	if len(p.Data) > block.SizeMax {
		d.fail(fmt.Errorf("block of %d bytes: %w", len(p.Data), ErrBlockSize))
	}
	d.makeRoom(len(d.Payloads), PayloadsMax)
	d.Payloads = append(d.Payloads, p)
}

// cid returns cid.Undef for a CID that is never worth asking a peer for.
func (d *decoder) cid(b []byte) cid.Cid {
	if len(b) > block.CIDSizeMax {
		return cid.Undef
	}
	switch c, err := cid.Cast(b); {
	case err != nil:
		d.fail(fmt.Errorf("CID %x: %w", b, ErrMalformed))
	case c.Prefix().MhType != multihash.IDENTITY:
		return c
	}
	return cid.Undef
}

func readPrefix(b []byte) (_ cid.Prefix, ok bool) {
	var v [4]uint64
	for i := range v {
		n, size := protowire.ConsumeVarint(b)
		if size < 0 || n > math.MaxInt32 {
			return cid.Prefix{}, false
		}
		v[i], b = n, b[size:]
	}
	return cid.Prefix{Version: v[0], Codec: v[1], MhType: v[2], MhLength: int(v[3])}, len(b) == 0 && v[0] <= 1
}

// value is the content of a varint or a length-delimited field.
type value struct {
	number uint64
	bytes  []byte
}

// fields yields the keys and values of a protobuf message. Groups are malformed.
func (d *decoder) fields(buf []byte) iter.Seq2[uint64, value] {
	return func(yield func(uint64, value) bool) {
		for len(buf) > 0 && d.err == nil {
			var v value
			size := -1
			num, kind, head := protowire.ConsumeTag(buf)
			switch {
			case head < 0:
			case kind == protowire.VarintType:
				v.number, size = protowire.ConsumeVarint(buf[head:])
			case kind == protowire.BytesType:
				v.bytes, size = protowire.ConsumeBytes(buf[head:])
				v.bytes = slices.Clip(v.bytes)
			case kind != protowire.StartGroupType:
				size = protowire.ConsumeFieldValue(num, kind, buf[head:])
			}
			if size < 0 {
				d.fail(fmt.Errorf("field %d of wire type %d: %w", num, kind, ErrMalformed))
				return
			}
			buf = buf[head+size:]
			if !yield(protowire.EncodeTag(num, kind), v) {
				return
			}
		}
	}
}
