package frame

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
)

// This file has the frames by which only the differences of a leaf travel.

// SpansMax is how many spans one frame may hold.
const SpansMax = 512

// Span is the bytes of a leaf from Start up to End.
type Span struct{ Start, End int }

// Size returns the number of bytes.
func (s Span) Size() int { return s.End - s.Start }

// SizeOf returns the bytes of all spans.
func SizeOf(spans []Span) (size int) {
	for _, s := range spans {
		size += s.Size()
	}
	return size
}

// Level is the grain of a description.
type Level byte

// The levels.
const (
	Coarse Level = 1 + iota
	Medium
	Fine
)

// SumSize returns the bytes of a piece's sum. A fine piece is compared with fewer others.
func (l Level) SumSize() int {
	if l == Fine {
		return 4
	}
	return 5
}

// Piece describes some bytes of a leaf.
type Piece struct {
	Size int
	Sum  uint64
}

// Digest names a description.
type Digest [16]byte

type (
	// Describe is a Request for one leaf, which Pieces may answer. Without spans it asks about all of it.
	Describe struct {
		Channel uint32
		Number  int
		Level   Level
		Spans   []Span
		// InCrowd lets the receiver refuse a leaf that it has lately described to another peer.
		InCrowd bool
		// Draft, unless zero, is the Digest of another peer's answer. Pieces without any piece confirm that.
		Draft Digest
	}
	// Pieces describes the spans of a leaf that has Size bytes, in order. Size is 0 if they lie beyond it.
	Pieces struct {
		Channel      uint32
		Number, Size int
		Level        Level
		Pieces       []Piece
	}
	// Fill is a Request for one leaf of which the sender lacks only some spans. A Patch may answer it.
	Fill struct {
		Channel uint32
		Number  int
		Spans   []Span
	}
	// Patch is the compressed bytes of those spans.
	Patch struct {
		Channel uint32
		Number  int
		Data    []byte
	}
)

func (f Describe) encode(b encoder) encoder {
	b = b.on(typeDescribe, f.Channel).numbers(f.Number, int(f.Level)).spans(f.Spans).flag(f.InCrowd)
	if f.Draft != (Digest{}) {
		b = append(b, f.Draft[:]...)
	}
	return b
}

func (f Fill) encode(b encoder) encoder {
	return b.on(typeFill, f.Channel).numbers(f.Number).spans(f.Spans)
}

func (f Patch) encode(b encoder) encoder { return b.on(typePatch, f.Channel).numbers(f.Number) }

func (f Pieces) encode(b encoder) encoder {
	b = b.on(typePieces, f.Channel).numbers(f.Number, f.Size, int(f.Level))
	for _, p := range f.Pieces {
		b = b.numbers(p.Size - 1)
		b = binary.LittleEndian.AppendUint64(b, p.Sum)[:len(b)+f.Level.SumSize()]
	}
	return b
}

// Digest returns the first bytes of the SHA-256 of the frame, with 0 for its channel.
func (f Pieces) Digest() Digest {
	f.Channel = 0
	sum := sha256.Sum256(f.encode(nil))
	return Digest(sum[:])
}

// EncodedSize returns about how many bytes the frame has.
func (f Pieces) EncodedSize() int { return 12 + len(f.Pieces)*(2+f.Level.SumSize()) }

func (b encoder) spans(list []Span) encoder {
	ranges := make([]Range, len(list))
	for k, s := range list {
		ranges[k] = Range{First: s.Start, Count: s.Size()}
	}
	return b.ranges(ranges)
}

// spans reads ascending spans, which lie within the largest block.
func (p *parser) spans() (list []Span) {
	for _, r := range p.ranges() {
		if len(list) == SpansMax || r.First+r.Count > block.SizeMax {
			p.Fail(fmt.Errorf("span %d up to byte %d: %w", len(list), r.First+r.Count, ErrLimit))
			return nil
		}
		list = append(list, Span{r.First, r.First + r.Count})
	}
	return list
}

func (p *parser) level() Level {
	level := Level(p.upTo(uint64(Fine)))
	if level < Coarse {
		p.Fail(ErrMalformed)
	}
	return level
}

func (p *parser) describe() Describe {
	f := Describe{Channel: p.channel(), Number: p.number(), Level: p.level(), Spans: p.spans(), InCrowd: p.upTo(1) == 1}
	if p.Len() > 0 {
		copy(f.Draft[:], p.bytes(len(f.Draft)))
	}
	if f.Level == Coarse && len(f.Spans) > 0 {
		p.Fail(ErrMalformed)
	}
	return f
}

func (p *parser) fill() Fill {
	f := Fill{p.channel(), p.number(), p.spans()}
	if len(f.Spans) == 0 {
		p.Fail(ErrMalformed)
	}
	return f
}

// piecesMax is how many pieces one frame may hold: more than the finest description of the largest block.
const piecesMax = 1 << 15

func (p *parser) pieces() Pieces {
	f := Pieces{Channel: p.channel(), Number: p.number(), Size: p.size(), Level: p.level()}
	for p.Len() > 0 && p.Err() == nil {
		if len(f.Pieces) == piecesMax {
			p.Fail(fmt.Errorf("over %d pieces: %w", piecesMax, ErrLimit))
			break
		}
		size, sum := 1+int(p.upTo(block.SizeMax-1)), [8]byte{}
		copy(sum[:], p.bytes(f.Level.SumSize()))
		f.Pieces = append(f.Pieces, Piece{size, binary.LittleEndian.Uint64(sum[:])})
	}
	return f
}
