// Package wire is the wire format of bitswap.
//
// A Reader decodes a stream into Messages under limits, and a Writer encodes them. Neither hashes
// or copies block bytes: a decoded block is a slice of its message's buffer.
//
// Invariant: a Reader holds at most twice the received bytes of the current message, or the size
// of the previous one, plus bufferMin. A declared length or count allocates no memory.
//
// Source: the bitswap specification, https://specs.ipfs.tech/bitswap-protocol/.
// A message is an unsigned varint length followed by this protobuf message:
//
//	Message   1 wantlist  { 1 entry*, 2 full bool }
//	          2 blocks    bytes*                       (1.0.0: CIDv0 blocks)
//	          3 payload*  { 1 prefix bytes, 2 data bytes }
//	          4 presence* { 1 cid bytes, 2 type (0 have, 1 don't have) }
//	          5 pendingBytes int32
//	entry     1 cid bytes, 2 priority int32, 3 cancel bool,
//	          4 wantType (0 block, 1 have), 5 sendDontHave bool
//	prefix    varint version | varint codec | varint hash | varint digest length
package wire

import (
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
)

// Protocol identifiers, newest first.
const (
	Protocol120 = "/ipfs/bitswap/1.2.0"
	Protocol110 = "/ipfs/bitswap/1.1.0" // no HAVE, no DONT_HAVE
	Protocol100 = "/ipfs/bitswap/1.0.0" // CIDv0 only, blocks without prefix
)

// Limits on a stranger's messages. The specification bounds only the bytes of a message: boxo puts some 45,000
// wants into one, and Helia twice as many. The counts bound the memory of one decoded Message, and DecodeParts
// splits a message that exceeds them.
const (
	// MessageSizeMax is the largest message in bytes (bitswap specification).
	MessageSizeMax = 4 << 20
	// EntriesMax is how many wantlist entries one Message may hold.
	EntriesMax = 16384
	// PresencesMax is how many HAVEs and DONT_HAVEs one Message may hold.
	PresencesMax = 32768
	// PayloadsMax is how many blocks one Message may hold.
	PayloadsMax = 16384
)

// Field keys: number<<3 | wire type.
const (
	keyWantlist  = 1<<3 | uint64(protowire.BytesType)
	keyBlocks    = 2<<3 | uint64(protowire.BytesType)
	keyPayload   = 3<<3 | uint64(protowire.BytesType)
	keyPresence  = 4<<3 | uint64(protowire.BytesType)
	keyPending   = 5<<3 | uint64(protowire.VarintType)
	keyEntry     = 1<<3 | uint64(protowire.BytesType)
	keyFull      = 2<<3 | uint64(protowire.VarintType)
	keyCid       = 1<<3 | uint64(protowire.BytesType)
	keyPriority  = 2<<3 | uint64(protowire.VarintType)
	keyCancel    = 3<<3 | uint64(protowire.VarintType)
	keyWantType  = 4<<3 | uint64(protowire.VarintType)
	keySendDont  = 5<<3 | uint64(protowire.VarintType)
	keyPrefix    = 1<<3 | uint64(protowire.BytesType)
	keyData      = 2<<3 | uint64(protowire.BytesType)
	keyHaveOrNot = 2<<3 | uint64(protowire.VarintType)
)

// Message is one bitswap message. The zero Message is empty.
type Message struct {
	Full      bool // the entries replace all earlier ones
	Entries   []Entry
	Presences []Presence
	Payloads  []Payload
	Pending   int // bytes that the sender still has queued for the receiver
}

// Entry asks for a block, or cancels that.
type Entry struct {
	Cid          cid.Cid
	Priority     int32
	Cancel       bool
	Have         bool // WANT_HAVE instead of WANT_BLOCK
	SendDontHave bool // asks for a DONT_HAVE if the block is missing
}

// Presence says whether the sender has a block.
type Presence struct {
	Cid  cid.Cid
	Have bool
}

// Payload is a block's bytes and its CID without the digest: the receiver hashes Data to learn which block it is.
type Payload struct {
	Prefix cid.Prefix
	Data   []byte
}

// PayloadOf is the payload that carries b.
func PayloadOf(b block.Block) Payload {
	return Payload{Prefix: b.Cid().Prefix(), Data: b.RawData()}
}

// Block hashes the payload. The block owns Data from then on.
func (p Payload) Block() (block.Block, error) {
	b, err := block.New(p.Data, block.Prefix{
		Codec: p.Prefix.Codec, Hash: p.Prefix.MhType, V0: p.Prefix.Version == 0})
	if err != nil {
		return block.Block{}, err
	}
	if b.Cid().Prefix() != p.Prefix {
		return block.Block{}, fmt.Errorf("compute CID of payload: digest of %d bytes: %w", p.Prefix.MhLength, block.ErrHashFunction)
	}
	return b, nil
}

// Empty reports whether there is nothing to send.
func (m *Message) Empty() bool {
	return !m.Full && len(m.Entries) == 0 && len(m.Presences) == 0 && len(m.Payloads) == 0
}

// v0 is the prefix of blocks in messages of version 1.0.0.
var v0 = cid.Prefix{Version: 0, Codec: cid.DagProtobuf, MhType: multihash.SHA2_256, MhLength: 32}

// Errors of a Reader. After any of them, the stream is unusable.
var (
	// ErrMalformed means bytes that are not a bitswap message.
	ErrMalformed = errors.New("malformed bitswap message")
	// ErrLimit means a message beyond one of the limits of this package.
	ErrLimit = errors.New("bitswap message over the limit")
	// ErrBlockSize is the ErrLimit of a block that is too large for this software. Other software can be configured
	// to make such blocks, and sends them on request.
	ErrBlockSize = fmt.Errorf("large block: %w", ErrLimit)
)
