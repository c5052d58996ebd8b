package frame

import (
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/binread"
)

// Decode decodes a frame without its length; it is nil if its type is not known. The bytes of nodes and blocks are
// slices of buf, which must not be changed afterwards.
func Decode(buf []byte) (Frame, error) {
	if len(buf) == 0 {
		return nil, ErrMalformed
	}
	if len(buf) > SizeMax {
		return nil, fmt.Errorf("frame of %d bytes: %w", len(buf), ErrLimit)
	}

	// The parser keeps its first error, and End reports it, so no field needs a check of its own. Go evaluates the
	// calls in a literal from left to right, which is the order of the fields on the wire.
	p := &parser{binread.New(buf[1:], ErrMalformed)}
	var f Frame
	switch buf[0] {
	case typeOpen:
		f = p.open()
	case typeRequest:
		f = Request{p.channel(), p.ranges()}
	case typeResume:
		f = Resume{p.channel(), p.number(), p.size()}
	case typePull:
		f = Pull{p.channel(), p.number(), p.size()}
	case typeGotTail:
		f = GotTail{p.channel(), p.number(), p.size()}
	case typeNumbering:
		f = p.numbering()
	case typeHaveTail:
		f = HaveTail{p.channel(), p.number(), p.size()}
	case typeSlice:
		f = p.slice()
	case typeDescribe:
		f = p.describe()
	case typeFill:
		f = p.fill()
	case typePieces:
		f = p.pieces()
	case typePatch:
		f = Patch{p.channel(), p.number(), p.bytes(p.Len())}
	case typePacked:
		f = Packed{p.Bytes(p.Len())}
	case typeFeatures:
		f = Features{Deltas: p.Uvarint()&1 != 0} // later flags mean nothing yet
	case typeCancel:
		f = Cancel{p.channel(), p.ranges()}
	case typeGot:
		f = Got{p.channel(), p.ranges()}
	case typeLost:
		f = Lost{p.channel(), p.ranges()}
	case typeClose:
		f = Close{p.channel()}
	case typeNodes:
		f = p.nodes()
	case typeIndex:
		f = Index{p.channel(), p.number(), p.number(), p.number()}
	case typeHave:
		f = Have{p.channel(), p.ranges()}
	case typeBlock:
		f = Block{p.channel(), p.number(), p.bytes(p.Len())}
	case typePart:
		f = p.part()
	case typeMiss:
		f = Miss{p.channel(), MissReason(p.upTo(0xff)), p.ranges()}
	case typeAllow:
		f = Allow{p.number()}
	case typeIdle:
		f = Idle{}
	case typeEnd:
		f = End{p.channel(), EndReason(p.upTo(0xff))}
	case typeOffer:
		f = Offer{p.cid(), int64(p.upTo(1 << 62))}
	case typePing:
		f = Ping{}
	case typePong:
		f = Pong{int64(p.upTo(1 << 40))}
	default:
		return nil, nil
	}

	if err := p.End(); err != nil {
		return nil, err
	}
	return f, nil
}

// DecodeHead decodes the first bytes of a frame that has length bytes. For a Block or Part it returns a Part with the
// data so far, a slice of head. For Nodes and a Slice it returns only the channel, and for all else nil.
func DecodeHead(head []byte, length int) Frame {
	if len(head) == 0 || length > SizeMax {
		return nil
	}

	p := &parser{binread.New(head[1:], ErrMalformed)}
	var f Frame
	switch head[0] {
	case typeNodes:
		f = Nodes{Channel: p.channel()}
	case typeSlice:
		f = Slice{Channel: p.channel()}
	case typeBlock:
		part := Block{p.channel(), p.number(), p.bytes(p.Len())}.AsPart()
		part.Size = min(part.Size+length-len(head), block.SizeMax)
		f = part
	case typePart:
		part := p.part()
		if part.Offset+len(part.Data)+length-len(head) > part.Size {
			return nil
		}
		f = part
	}

	if p.Err() != nil {
		return nil
	}
	return f
}

// parser reads the fields of a frame's body.
type parser struct{ binread.Reader }

// upTo reads a number, and fails if it exceeds most.
func (p *parser) upTo(most uint64) uint64 {
	n := p.Uvarint()
	if n > most {
		p.Fail(fmt.Errorf("%d exceeds the limit of %d: %w", n, most, ErrMalformed))
		return 0
	}
	return n
}

func (p *parser) number() int     { return int(p.upTo(numberMax)) }
func (p *parser) size() int       { return int(p.upTo(block.SizeMax)) }
func (p *parser) channel() uint32 { return uint32(p.upTo(ChannelMax)) }

// count reads how many parts follow, each of at least size bytes.
func (p *parser) count(most, size int) int {
	n := p.number()
	switch {
	case n > most:
		p.Fail(fmt.Errorf("%d parts of a frame: %w", n, ErrLimit))
		return 0
	case n*size > p.Len():
		p.Fail(ErrMalformed)
		return 0
	}
	return n
}

// bytes reads n bytes, at most as many as a block has.
func (p *parser) bytes(n int) []byte {
	if n > block.SizeMax {
		p.Fail(fmt.Errorf("block of %d bytes: %w", n, ErrLimit))
		return nil
	}
	return p.Bytes(n)
}

func (p *parser) cid() cid.Cid {
	b := p.bytes(int(p.upTo(block.CIDSizeMax)))
	c, err := cid.Cast(b)
	if err != nil || block.Check(c) != nil {
		p.Fail(fmt.Errorf("CID %x: %w", b, ErrMalformed))
	}
	return c
}

func (p *parser) open() Open {
	f := Open{Channel: p.channel()}
	f.Nodes = p.upTo(1) == 1
	f.Root, f.From, f.Leaves, f.Credit = p.cid(), p.number(), p.number(), p.number()
	for range p.count(StopsMax, 2) {
		f.Stops = append(f.Stops, p.cid())
	}
	return f
}

// part reads a Part, which must lie within its leaf.
func (p *parser) part() Part {
	f := Part{p.channel(), p.number(), p.size(), p.number(), p.bytes(p.Len())}
	if end := f.Offset + len(f.Data); end > f.Size {
		p.Fail(fmt.Errorf("part up to byte %d of %d: %w", end, f.Size, ErrMalformed))
	}
	return f
}

func (p *parser) numbering() Numbering {
	f := Numbering{Channel: p.channel()}
	copy(f.Sum[:], p.bytes(len(f.Sum)))
	return f
}

// slice reads a Slice, which must have bytes, and lie on the grid within its leaf.
func (p *parser) slice() Slice {
	f := Slice{Channel: p.channel(), Number: p.number(), Size: p.size(), Offset: p.size()}
	f.More = p.upTo(1) == 1
	copy(f.State[:], p.bytes(len(f.State)))
	f.Data = p.bytes(p.Len())

	onGrid := f.Offset%SliceUnit == 0 && (f.End()%SliceUnit == 0 || f.End() == f.Size)
	if len(f.Data) == 0 || f.End() > f.Size || !onGrid {
		p.Fail(fmt.Errorf("slice from byte %d to %d of %d: %w", f.Offset, f.End(), f.Size, ErrMalformed))
	}
	return f
}

// ranges reads ascending ranges, none of which may end beyond numberMax.
func (p *parser) ranges() []Range {
	n := p.count(RangesMax, 2)
	if n == 0 {
		return nil
	}
	list, end := make([]Range, 0, n), int64(0) // the sums exceed 32 bits
	for range n {
		first, count := end+int64(p.number()), 1+p.number()
		end = first + int64(count)
		if end > numberMax {
			p.Fail(fmt.Errorf("leaf %d: %w", end, ErrLimit))
		}
		if p.Err() != nil {
			return nil
		}
		list = append(list, Range{First: int(first), Count: count})
	}
	return list
}

func (p *parser) nodes() Nodes {
	f := Nodes{Channel: p.channel()}
	for p.Len() > 0 {
		if len(f.Items) == ItemsMax {
			p.Fail(fmt.Errorf("over %d nodes: %w", ItemsMax, ErrLimit))
			break
		}
		switch n := p.upTo(2*numberMax + 1); {
		case n == 1:
			p.Fail(ErrMalformed)
		case n&1 == 1:
			f.Items = append(f.Items, Item{Leaves: int(n >> 1)})
		default:
			f.Items = append(f.Items, Item{Data: p.bytes(int(n >> 1))})
		}
	}
	return f
}
