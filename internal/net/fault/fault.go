// Package fault lists the ways in which a peer can misbehave, in all protocols, with the weight of each.
//
// A protocol reports a [Kind] to the function in its Options.OnFault. A node passes all reports to one book of peer
// scores, which subtracts the weight. The protocols export Kind as FaultKind.
//
// To add a kind, give it a constant and a case in [Kind.rule], and its penalty a row in docs/reference/security.md.
//
// Invariant: every kind has a weight, or states why it is free.
package fault

import "iter"

// Kind is a way for a peer to misbehave.
type Kind int

// The kinds. Their numbers are neither stored nor sent.
const (
	ExchangeJunk      Kind = iota + 1 // a block that was not requested, which includes a corrupt one
	ExchangePromise                   // a HAVE that was not kept
	ExchangeStall                     // silence while the peer owed blocks
	ExchangeFlood                     // requests that arrive faster than the peer reads their answers
	ExchangeSlow                      // a message that takes too long to arrive
	ExchangeFrame                     // a frame that is invalid in its channel's state
	ExchangeNodes                     // nodes that are not those of the DAG
	ExchangeMalformed                 // a message that cannot be decoded
	ExchangeLeaf                      // a leaf of a swarm that does not match its CID
	ExchangeCorrupt                   // repeated junk or a corrupt leaf, for which the exchange asks for a ban

	DHTMalformed // a request or response that cannot be decoded

	GossipInvalid // an invalid signature, or a message of the peer itself that exceeds the size limit

	DocMalformed  // a message that breaks the protocol
	DocForged     // an announced head with an invalid signature
	DocInvalid    // a commit that every replica rejects
	DocIncomplete // heads without their ancestors
	DocForked     // two histories by one author, who is the reported peer

	kindsEnd
)

// The weights that faults subtract from a peer's score. A peer is banned at −50, and −100 is the minimum.
const (
	// weightOdd is for faults that can have an honest cause now and then. An honest peer never has nine of them
	// within a few minutes.
	weightOdd = 6
	// weightUseless is for a well-formed answer that brings no progress, and that a peer could repeat for ever.
	weightUseless = 10
	// weightGarbage is for data that no honest program sends. It is forgiven twice, and a third time only after a while.
	weightGarbage = 20
	// weightGossip is for invalid gossip messages. Gossip graylists a peer after two of them and then sees no more,
	// so the second has to ban.
	weightGossip = 30
	// weightBan bans at once.
	weightBan = 100
)

// The protocols, as a list of a peer's faults names them.
const (
	exchange  = "exchange"
	dht       = "dht"
	gossip    = "gossip"
	documents = "documents"
)

// rule is the name and the cost of a kind. Only costs and free make one.
type rule struct {
	protocol string
	what     string // programs compare it, so it never changes
	weight   float64
	whyFree  string // set if the weight is 0
}

func costs(protocol, what string, weight float64) rule {
	return rule{protocol: protocol, what: what, weight: weight}
}

func free(protocol, what, why string) rule {
	return rule{protocol: protocol, what: what, whyFree: why}
}

func (k Kind) rule() rule {
	switch k {
	case ExchangeJunk:
		return costs(exchange, "junk", weightOdd)
	case ExchangePromise:
		return free(exchange, "broken promise", "an honest peer loses blocks that it had")
	case ExchangeStall:
		return free(exchange, "stall", "an honest peer may have a slow link or disk")
	case ExchangeFlood:
		return free(exchange, "flood", "it is reported for each dropped answer, so one long wantlist of Kubo or Helia "+
			"at a busy node makes thousands, and any weight would ban; the peer's only gain is a missing answer")
	case ExchangeSlow:
		return free(exchange, "message too slow", "an honest peer may have a slow link")
	case ExchangeFrame:
		return costs(exchange, "frame out of place", weightOdd)
	case ExchangeNodes:
		return costs(exchange, "wrong nodes", weightOdd)
	case ExchangeMalformed:
		return costs(exchange, "malformed message", weightGarbage)
	case ExchangeLeaf:
		return free(exchange, "corrupt leaf", "the exchange asks for a ban at once, which counts as ExchangeCorrupt")
	case ExchangeCorrupt:
		return costs(exchange, "corrupt blocks", weightBan)

	case DHTMalformed:
		return costs(dht, "malformed message", weightGarbage)

	case GossipInvalid:
		return costs(gossip, "invalid message", weightGossip)

	case DocMalformed:
		return costs(documents, "malformed message about a document", weightGarbage)
	case DocForged:
		return costs(documents, "forged head of a document", weightGarbage)
	case DocInvalid:
		return costs(documents, "invalid commit of a document", weightGarbage)
	case DocIncomplete:
		return costs(documents, "heads of a document without what they follow", weightUseless)
	case DocForked:
		return free(documents, "two histories of a document by one author",
			"a user who restores a backup, or runs two machines with one key, forks in good faith")
	}
	return rule{}
}

// Protocol returns "exchange", "dht", "gossip" or "documents".
func (k Kind) Protocol() string { return k.rule().protocol }

// String describes the fault in a few words, which are unique within its protocol.
func (k Kind) String() string { return k.rule().what }

// Weight returns the penalty to a peer score, from 0 to 100. It is 0 for a fault that honest peers commit too.
func (k Kind) Weight() float64 { return k.rule().weight }

// Kinds yields all kinds.
func Kinds() iter.Seq[Kind] {
	return func(yield func(Kind) bool) {
		for k := Kind(1); k < kindsEnd; k++ {
			if !yield(k) {
				return
			}
		}
	}
}
