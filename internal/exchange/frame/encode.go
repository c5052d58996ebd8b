package frame

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/ipfs/go-cid"
)

// writeBuffer gathers small frames into writes of this many bytes; blocks go to the stream
// as they are.
const writeBuffer = 32 << 10

// Writer writes frames to a stream. It is not safe for concurrent use.
type Writer struct {
	w    *bufio.Writer
	head []byte
}

// NewWriter writes frames to w.
func NewWriter(w io.Writer) *Writer {
	return &Writer{w: bufio.NewWriterSize(w, writeBuffer)}
}

// Write sends frames, without copying blocks, and flushes.
func (w *Writer) Write(frames ...Frame) error { return w.WriteSeq(slices.Values(frames)) }

// WriteSeq is like Write, but takes each frame only when the earlier ones are nearly written.
func (w *Writer) WriteSeq(frames iter.Seq[Frame]) error {
	for f := range frames {
		w.head = f.encode(w.head[:0])
		data := DataOf(f)
		size := len(w.head) + len(data)
		if size > SizeMax {
			return fmt.Errorf("write frame of %d bytes: %w", size, ErrLimit)
		}
		w.w.Write(binary.AppendUvarint(w.w.AvailableBuffer(), uint64(size)))
		w.w.Write(w.head)
		w.w.Write(data)
	}
	// A bufio.Writer remembers its first error and returns it here.
	if err := w.w.Flush(); err != nil {
		return fmt.Errorf("write frames: %w", err)
	}
	return nil
}

// DataOf returns the bytes at the end of a frame that are written without a copy, or nil.
func DataOf(f Frame) []byte {
	switch f := f.(type) {
	case Block:
		return f.Data
	case Slice:
		return f.Data
	case Part:
		return f.Data
	case Patch:
		return f.Data
	case Packed:
		return f.Data
	}
	return nil
}

func (f Request) encode(b encoder) encoder  { return b.on(typeRequest, f.Channel).ranges(f.Ranges) }
func (f Cancel) encode(b encoder) encoder   { return b.on(typeCancel, f.Channel).ranges(f.Ranges) }
func (f Got) encode(b encoder) encoder      { return b.on(typeGot, f.Channel).ranges(f.Ranges) }
func (f Lost) encode(b encoder) encoder     { return b.on(typeLost, f.Channel).ranges(f.Ranges) }
func (f Close) encode(b encoder) encoder    { return b.on(typeClose, f.Channel) }
func (f Have) encode(b encoder) encoder     { return b.on(typeHave, f.Channel).ranges(f.Ranges) }
func (f Block) encode(b encoder) encoder    { return b.on(typeBlock, f.Channel).numbers(f.Number) }
func (f End) encode(b encoder) encoder      { return b.on(typeEnd, f.Channel).numbers(int(f.Reason)) }
func (f Allow) encode(b encoder) encoder    { return append(b, typeAllow).numbers(f.Size) }
func (Idle) encode(b encoder) encoder       { return append(b, typeIdle) }
func (f Offer) encode(b encoder) encoder    { return append(b, typeOffer).cid(f.Root).varint(f.Size) }
func (Ping) encode(b encoder) encoder       { return append(b, typePing) }
func (f Pong) encode(b encoder) encoder     { return append(b, typePong).varint(f.Clock) }
func (Packed) encode(b encoder) encoder     { return append(b, typePacked) }
func (f Features) encode(b encoder) encoder { return append(b, typeFeatures).flag(f.Deltas) }

func (f Resume) encode(b encoder) encoder {
	return b.on(typeResume, f.Channel).numbers(f.Number, f.Offset)
}

func (f Part) encode(b encoder) encoder {
	return b.on(typePart, f.Channel).numbers(f.Number, f.Size, f.Offset)
}

func (f Pull) encode(b encoder) encoder {
	return b.on(typePull, f.Channel).numbers(f.Number, f.Tail)
}

func (f Numbering) encode(b encoder) encoder {
	return append(b.on(typeNumbering, f.Channel), f.Sum[:]...)
}

func (f GotTail) encode(b encoder) encoder {
	return b.on(typeGotTail, f.Channel).numbers(f.Number, f.Tail)
}

func (f HaveTail) encode(b encoder) encoder {
	return b.on(typeHaveTail, f.Channel).numbers(f.Number, f.Tail)
}

func (f Slice) encode(b encoder) encoder {
	b = b.on(typeSlice, f.Channel).numbers(f.Number, f.Size, f.Offset).flag(f.More)
	return append(b, f.State[:]...)
}

func (f Index) encode(b encoder) encoder {
	return b.on(typeIndex, f.Channel).numbers(f.Nodes, f.Leaves, f.Pushed)
}

func (f Miss) encode(b encoder) encoder {
	return b.on(typeMiss, f.Channel).numbers(int(f.Reason)).ranges(f.Ranges)
}

func (f Open) encode(b encoder) encoder {
	b = b.on(typeOpen, f.Channel).flag(f.Nodes).cid(f.Root).numbers(f.From, f.Leaves, f.Credit, len(f.Stops))
	for _, c := range f.Stops {
		b = b.cid(c)
	}
	return b
}

func (f Nodes) encode(b encoder) encoder {
	b = b.on(typeNodes, f.Channel)
	for _, item := range f.Items {
		if item.Leaves > 0 {
			b = b.varint(int64(item.Leaves)<<1 | 1)
		} else {
			b = append(b.numbers(len(item.Data)<<1), item.Data...)
		}
	}
	return b
}

// encoder is the counterpart of parser. Each method appends one part of a frame.
type encoder []byte

func (b encoder) on(kind byte, channel uint32) encoder { return append(b, kind).varint(int64(channel)) }
func (b encoder) varint(n int64) encoder               { return binary.AppendUvarint(b, uint64(n)) }
func (b encoder) cid(c cid.Cid) encoder                { return append(b.numbers(c.ByteLen()), c.KeyString()...) }

func (b encoder) flag(set bool) encoder {
	if set {
		return append(b, 1)
	}
	return append(b, 0)
}

func (b encoder) numbers(list ...int) encoder {
	for _, n := range list {
		b = b.varint(int64(n))
	}
	return b
}

func (b encoder) ranges(list []Range) encoder {
	b = b.numbers(len(list))
	end := 0
	for _, r := range list {
		b = b.numbers(r.First-end, r.Count-1)
		end = r.First + r.Count
	}
	return b
}
