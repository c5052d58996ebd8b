package wire

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
)

// writeBuffer gathers headers and small blocks into writes of this many bytes;
// larger blocks go to the stream as they are.
const writeBuffer = 32 << 10

// Writer writes messages to a stream. It is not safe for concurrent use.
type Writer struct {
	w        *bufio.Writer
	protocol string
	scratch  []byte                     // for lists
	part     [2 * block.CIDSizeMax]byte // for one entry, presence or payload header
}

// NewWriter writes messages in the given version of the protocol. It omits the parts that a version cannot express:
// presences before 1.2.0, and blocks that are not CIDv0 before 1.1.0. A WANT_HAVE would be taken for a WANT_BLOCK
// before 1.2.0, so it is omitted as well.
func NewWriter(w io.Writer, protocol string) *Writer {
	return &Writer{w: bufio.NewWriterSize(w, writeBuffer), protocol: protocol}
}

// Write sends m and flushes.
func (w *Writer) Write(m *Message) error {
	lists := w.lists(m)
	size := len(lists)
	for i := range m.Payloads {
		head, data := w.payload(&m.Payloads[i])
		size += len(head) + len(data)
	}
	if size > MessageSizeMax {
		return fmt.Errorf("write message of %d bytes: %w", size, ErrLimit)
	}
	w.w.Write(protowire.AppendVarint(w.part[:0], uint64(size)))
	w.w.Write(lists)
	for i := range m.Payloads {
		head, data := w.payload(&m.Payloads[i])
		w.w.Write(head)
		w.w.Write(data)
	}
	// A bufio.Writer remembers its first error and returns it here.
	if err := w.w.Flush(); err != nil {
		return fmt.Errorf("write message: %w", err)
	}
	return nil
}

// lists encodes everything but the payloads.
func (w *Writer) lists(m *Message) []byte {
	out := w.scratch[:0]
	if m.Full || len(m.Entries) > 0 {
		for i := range m.Entries {
			if e := &m.Entries[i]; w.speaks(e) {
				out = appendBytes(out, keyEntry, appendEntry(w.part[:0], e))
			}
		}
		out = appendBool(out, keyFull, m.Full)
		out = slices.Insert(out, 0, appendInt(w.part[:0], keyWantlist, len(out))...)
	}
	if w.protocol == Protocol120 {
		for _, p := range m.Presences {
			presence := appendBytes(w.part[:0], keyCid, p.Cid.KeyString())
			out = appendBytes(out, keyPresence, appendBool(presence, keyHaveOrNot, !p.Have))
		}
		if m.Pending > 0 {
			out = appendInt(out, keyPending, m.Pending&math.MaxInt32)
		}
	}
	w.scratch = out
	return out
}

func (w *Writer) speaks(e *Entry) bool {
	if w.protocol == Protocol120 {
		return true
	}
	return !e.Have && (w.protocol != Protocol100 || e.Cid.Version() == 0)
}

// payload encodes a block in two parts, both empty if the protocol cannot carry it. head is valid
// until the next call.
func (w *Writer) payload(p *Payload) (head, data []byte) {
	if w.protocol == Protocol100 {
		if p.Prefix != v0 {
			return nil, nil
		}
		return appendInt(w.part[:0], keyBlocks, len(p.Data)), p.Data
	}
	prefix := make([]byte, 0, len(w.part)) // on the stack, unlike Prefix.Bytes
	for _, v := range [...]uint64{p.Prefix.Version, p.Prefix.Codec, p.Prefix.MhType, uint64(p.Prefix.MhLength)} {
		prefix = protowire.AppendVarint(prefix, v)
	}
	head = appendInt(w.part[:0], keyPayload, fieldSize(len(prefix))+fieldSize(len(p.Data)))
	head = appendBytes(head, keyPrefix, prefix)
	return appendInt(head, keyData, len(p.Data)), p.Data
}

// Size is about how many bytes e takes in a message.
func (e *Entry) Size() int {
	var room [2 * block.CIDSizeMax]byte
	return fieldSize(len(appendEntry(room[:0], e)))
}

func appendEntry(out []byte, e *Entry) []byte {
	out = appendBytes(out, keyCid, e.Cid.KeyString())
	out = appendInt(out, keyPriority, int(e.Priority))
	out = appendBool(out, keyCancel, e.Cancel)
	out = appendBool(out, keyWantType, e.Have)
	return appendBool(out, keySendDont, e.SendDontHave)
}

// appendInt appends a varint field, or the header of a field of n bytes. Every key fits in a byte.
func appendInt(out []byte, key uint64, n int) []byte {
	return protowire.AppendVarint(append(out, byte(key)), uint64(n))
}

func appendBytes[T string | []byte](out []byte, key uint64, b T) []byte {
	return append(appendInt(out, key, len(b)), b...)
}

func appendBool(out []byte, key uint64, set bool) []byte {
	if !set {
		return out
	}
	return appendInt(out, key, 1)
}

// fieldSize is the size of a length-delimited field.
func fieldSize(size int) int { return 1 + protowire.SizeBytes(size) }
