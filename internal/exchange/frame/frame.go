// Package frame is the wire format of the swarm protocol, which transfers whole
// DAGs. docs/protocols/swarm.md specifies when each frame is sent. Block bytes are neither copied nor hashed.
//
// Invariant: Decode's result is proportional to its input and within this package's limits,
// whatever lengths the input declares.
//
// A frame is a length, a type byte and this body. All numbers are unsigned varints:
//
//	0x10 Open     channel, flags (1 nodes), root, from, leaves, credit, n, n stops
//	0x11 Request  channel, ranges
//	0x12 Cancel   channel, ranges
//	0x13 Got      channel, ranges
//	0x14 Close    channel
//	0x15 Resume   channel, number, offset
//	0x16 Pull     channel, number, tail
//	0x17 GotTail  channel, number, tail
//	0x18 Numbering channel, 32 bytes of hash
//	0x19 Describe channel, number, level, spans, flags (1 in a crowd), 0 or 16 bytes of a draft
//	0x1a Fill     channel, number, spans
//	0x1b Lost     channel, ranges
//	0x20 Nodes    channel, items to the end of the frame: 2×length, bytes, of a node,
//	              or 2×count+1 of leaves
//	0x21 Index    channel, nodes, leaves, pushed
//	0x22 Have     channel, ranges
//	0x23 Block    channel, number, bytes to the end of the frame
//	0x24 Miss     channel, reason, ranges
//	0x25 Allow    size
//	0x26 End      channel, reason
//	0x27 Idle
//	0x28 Part     channel, number, size, offset, bytes to the end of the frame
//	0x29 HaveTail channel, number, tail
//	0x2a Slice    channel, number, size, offset, flags (1 more), 32 bytes of state, bytes to the end of the frame
//	0x2b Pieces   channel, number, size, level, to the end of the frame: length-1, sum
//	0x2c Patch    channel, number, zstd to the end of the frame
//	0x2d Packed   zstd of frames with their lengths, to the end of the frame
//	0x30 Offer    root, size
//	0x31 Ping
//	0x32 Pong     clock
//	0x33 Features flags (1 deltas)
//	cid           length, binary CID
//	ranges        n, n times: first minus the end of the previous range, count-1
//	spans         ranges of bytes
//
// The decoder skips frames of unknown types, so a peer ignores one that it does not know. A new type needs a case in
// internal/exchange/swarm/frames.go or exchange/frames.go, or its sender is reported, and a name in testground/internal/wiretap.
package frame

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"sort"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Protocol is the libp2p protocol ID of streams of frames.
const Protocol = "/p2pnode/swarm/2"

// Limits on frames.
const (
	// SizeMax is the largest frame in bytes: a block and its header.
	SizeMax     = block.SizeMax + HeadSizeMax
	HeadSizeMax = 64
	// RangesMax is how many ranges one frame may hold.
	RangesMax = 4096
	// StopsMax is how many stops an Open may hold.
	StopsMax = 256
	// ItemsMax is how many nodes and runs of leaves one frame may hold.
	ItemsMax = 4096
	// RequestedMax is how many leaves of a DAG a peer may wait for, including pushed ones.
	RequestedMax = 1 << 14
	// ChannelMax is the largest number of a channel.
	ChannelMax = 1<<31 - 1
)

// SliceUnit is the grid of slices, in bytes. A Slice begins at a multiple of it, and ends at another or with its leaf.
const SliceUnit = 32 << 10

// Frame types.
const (
	typeOpen      = 0x10
	typeRequest   = 0x11
	typeCancel    = 0x12
	typeGot       = 0x13
	typeClose     = 0x14
	typeResume    = 0x15
	typePull      = 0x16
	typeGotTail   = 0x17
	typeNumbering = 0x18
	typeDescribe  = 0x19
	typeFill      = 0x1a
	typeLost      = 0x1b
	typeNodes     = 0x20
	typeIndex     = 0x21
	typeHave      = 0x22
	typeBlock     = 0x23
	typeMiss      = 0x24
	typeAllow     = 0x25
	typeEnd       = 0x26
	typeIdle      = 0x27
	typePart      = 0x28
	typeHaveTail  = 0x29
	typeSlice     = 0x2a
	typePieces    = 0x2b
	typePatch     = 0x2c
	typePacked    = 0x2d
	typeOffer     = 0x30
	typePing      = 0x31
	typePong      = 0x32
	typeFeatures  = 0x33
)

// Frame is one of the types below.
type Frame interface {
	// encode appends the frame to b, without its length and without what DataOf returns.
	encode(b encoder) encoder
}

// Range is Count consecutive leaf numbers, starting at First.
type Range struct{ First, Count int }

// InRanges reports whether a leaf is in one of the ranges, which ascend as in every frame.
func InRanges(list []Range, leaf int) bool {
	k := sort.Search(len(list), func(k int) bool { return list[k].First+list[k].Count > leaf })
	return k < len(list) && list[k].First <= leaf
}

// Item is either the bytes of a node, or the number of leaves that come next in the walk.
type Item struct {
	Data   []byte
	Leaves int
}

// Frames sent by the peer that opened the channel.
type (
	// Open begins a channel about the DAG below Root.
	Open struct {
		Channel uint32
		Root    cid.Cid
		Stops   []cid.Cid // left out, with everything below them
		Nodes   bool      // asks for the nodes
		From    int       // how many leading nodes need not be sent
		Leaves  int       // the sender's count of the leaves, unless Nodes is set
		Credit  int       // bytes of leaves that may follow the nodes unasked
	}
	// Request asks for leaves. Each gets one answer, a Block or a Miss.
	Request struct {
		Channel uint32
		Ranges  []Range
	}
	// Resume is a Request for one leaf whose first Offset bytes the sender has. A Part may answer it.
	Resume struct {
		Channel        uint32
		Number, Offset int
	}
	// Pull is a Request for one leaf whose last Tail bytes the sender has. Slices may answer it.
	Pull struct {
		Channel      uint32
		Number, Tail int
	}
	// GotTail acknowledges the slices within the last Tail bytes of a leaf.
	GotTail struct {
		Channel      uint32
		Number, Tail int
	}
	// Numbering precedes the sender's requests. Sum is the SHA-256 of the binary CIDs of its leaves, in order.
	Numbering struct {
		Channel uint32
		Sum     [sha256.Size]byte
	}
	// Cancel withdraws requests that were not answered yet.
	Cancel struct {
		Channel uint32
		Ranges  []Range
	}
	// Got announces leaves that the sender has.
	Got struct {
		Channel uint32
		Ranges  []Range
	}
	// Lost takes back a Got.
	Lost struct {
		Channel uint32
		Ranges  []Range
	}
	// Close ends the channel.
	Close struct{ Channel uint32 }
)

// Frames sent by the peer that serves the channel.
type (
	// Nodes carries the next items of the walk.
	Nodes struct {
		Channel uint32
		Items   []Item
	}
	// Index ends the nodes.
	Index struct {
		Channel               uint32
		Nodes, Leaves, Pushed int // Pushed is how many leading leaves follow as if requested
	}
	// Have announces leaves that the sender has.
	Have struct {
		Channel uint32
		Ranges  []Range
	}
	// Block is a leaf.
	Block struct {
		Channel uint32
		Number  int
		Data    []byte
	}
	// Part is the bytes at Offset of a leaf that has Size bytes.
	Part struct {
		Channel              uint32
		Number, Size, Offset int
		Data                 []byte
	}
	// HaveTail announces that the sender has verified the last Tail bytes of a leaf.
	HaveTail struct {
		Channel      uint32
		Number, Tail int
	}
	// Slice is a Part that can be verified once the bytes after it are.
	Slice struct {
		Channel              uint32
		Number, Size, Offset int
		More                 bool              // the answer to the Pull goes on
		State                [sha256.Size]byte // of the leaf's hash at Offset
		Data                 []byte
	}
	// Miss answers requests with no block.
	Miss struct {
		Channel uint32
		Reason  MissReason
		Ranges  []Range
	}
	// Allow says how many bytes may be asked of the sender at a time, on all channels.
	Allow struct{ Size int }
	// Idle says that the sender has time for the requests that it has sent elsewhere.
	Idle struct{}
	// End ends the channel.
	End struct {
		Channel uint32
		Reason  EndReason
	}
)

// AsPart returns the leaf as its own largest part.
func (f Block) AsPart() Part {
	return Part{Channel: f.Channel, Number: f.Number, Size: len(f.Data), Data: f.Data}
}

// End returns the offset after the slice's last byte.
func (f Slice) End() int { return f.Offset + len(f.Data) }

// Offer advertises a DAG that the sender has, and that the receiver may want.
type Offer struct {
	Root cid.Cid
	Size int64 // bytes of all blocks, 0 if unknown
}

// Features begins a control stream, and says which optional frames its sender understands.
type Features struct {
	Deltas bool // Describe, Fill and Packed
}

// Packed is data frames of one reply, compressed together.
type Packed struct{ Data []byte }

// PackedSizeMax is how many bytes of frames a Packed may expand to: the largest frame and its length.
const PackedSizeMax = SizeMax + binary.MaxVarintLen32

// PackedFramesMax is how many frames it may hold.
const PackedFramesMax = 2048

// IsPacked reports whether a frame that begins with this byte is a Packed. Its reader expands it as it arrives.
func IsPacked(first byte) bool { return first == typePacked }

// Ping asks for a Pong.
type Ping struct{}

// Pong says when a Ping arrived.
type Pong struct {
	Clock int64 // milliseconds since a time of the sender's choice, the same for a whole stream
}

// MissReason is why a leaf that was asked for does not come.
type MissReason byte

// The reasons.
const (
	MissGone      MissReason = iota // the sender does not have it
	MissCancelled                   // the request was cancelled
	MissChoked                      // the sender serves others first
	MissElsewhere                   // other peers have it, and the sender has leaves that exist nowhere else
	MissLate                        // answers a Cancel only: the Block is already on its way
)

// EndReason is why a channel ends.
type EndReason byte

// The reasons.
const (
	EndUnknown EndReason = iota // the sender does not have the root
	EndLarge                    // the DAG exceeds the limits of a walk
	EndBusy                     // a later Open may succeed
	EndWrong                    // the numbers of leaves differ, or a frame is wrong
)

// numberMax is the largest number or count of leaves, nodes and bytes, but for those of
// an Offer.
const numberMax = 1 << 30

// Errors of Decode. After either, the stream is unusable.
var (
	// ErrMalformed means bytes that are no frame.
	ErrMalformed = errors.New("malformed frame")
	// ErrLimit means a frame beyond one of the limits of this package.
	ErrLimit = errors.New("frame over the limit")
)
