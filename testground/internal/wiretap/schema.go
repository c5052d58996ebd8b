package wiretap

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// schema says which parts of a message are counted.
type schema struct {
	// name is the message's type, by its varint fields. Nil: it is not counted itself.
	name func(fields map[protowire.Number]uint64) string
	// parts are fields that hold messages which are counted by themselves.
	parts map[protowire.Number]schema
	// frames says that there is no protobuf, but frames of the swarm protocol.
	frames bool
}

func (s schema) counts() bool { return s.name != nil || s.parts != nil || s.frames }

// Knows reports whether the tap counts the messages of a protocol.
func (t *Tap) Knows(protocol string) bool { return t.schemaOf(protocol).counts() }

// schemaOf is how messages of a protocol are counted. That of an unknown one counts nothing.
func (t *Tap) schemaOf(protocol string) schema {
	switch {
	case strings.HasSuffix(protocol, "/kad/1.0.0"):
		return schema{name: kadType}
	case strings.HasPrefix(protocol, "/meshsub/"):
		return t.gossipsub
	case strings.HasPrefix(protocol, "/ipfs/bitswap"):
		return t.bitswap
	case protocol == frame.Protocol:
		return schema{frames: true}
	case strings.HasPrefix(protocol, "/ipfs/id/"):
		return schema{name: always("identify")}
	}
	return schema{}
}

func always(name string) func(map[protowire.Number]uint64) string {
	return func(map[protowire.Number]uint64) string { return name }
}

// kadType returns a Kademlia message's type, which a request and its answer share.
func kadType(fields map[protowire.Number]uint64) string {
	names := []string{"PUT_VALUE", "GET_VALUE", "ADD_PROVIDER", "GET_PROVIDERS", "FIND_NODE", "PING"}
	if t := fields[1]; t < uint64(len(names)) {
		return names[t]
	}
	return fmt.Sprint("type ", fields[1])
}

// gossipsub counts the parts of an RPC.
func gossipsub() schema {
	control := map[protowire.Number]schema{
		1: {name: always("IHAVE")}, 2: {name: always("IWANT")}, 3: {name: always("GRAFT")},
		4: {name: always("PRUNE")}, 5: {name: always("IDONTWANT")},
	}
	return schema{parts: map[protowire.Number]schema{
		1: {name: always("subscription")},
		2: {name: always("message")},
		3: {parts: control},
	}}
}

// bitswap counts the parts of a message, up to version 1.2.
func bitswap() schema {
	entry := schema{name: func(fields map[protowire.Number]uint64) string {
		const cancel, wantType = 3, 4
		switch {
		case fields[cancel] != 0:
			return "CANCEL"
		case fields[wantType] != 0:
			return "WANT_HAVE"
		}
		return "WANT_BLOCK"
	}}
	presence := schema{name: func(fields map[protowire.Number]uint64) string {
		if fields[2] != 0 {
			return "DONT_HAVE"
		}
		return "HAVE"
	}}
	return schema{parts: map[protowire.Number]schema{
		1: {parts: map[protowire.Number]schema{1: entry}},
		2: {name: always("block")}, // before version 1.1
		3: {name: always("block")},
		4: presence,
	}}
}
