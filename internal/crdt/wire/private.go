package wire

import (
	"crypto/ed25519"
	"encoding/binary"
	"slices"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// PrivateProtocol syncs private documents. A stream begins with a Kind. The kinds about one document extend the requests
// of Protocol, and members.go has the others:
//
//	request     kind, topic (32), proof (32), body, signer, amendments
//	body        1 pull, 3 survey: as in Protocol
//	            2 redeem: secret (32), size, a contact card as text or nothing
//	            5 push:   as a pull; the landmarks are heads that the server is to fetch from the client
//	signer      0, or 1, a key (32) and its signature (64) of signerPurpose and the proof
//	amendments  count; for each, parents first: size, bytes; AmendmentsSizeMax bytes in all
//	answer      as in Protocol; for a push, OK means that the heads are on disk; Refused, except for a redeem, is
//	            followed by the amendments that remove the client
//
// The client is the key of its connection, or the signer. The answer to a client that is no member is Unknown, as it is
// without the document. The client then asks again with its amendments, which the server may lack.
const PrivateProtocol = protocol.ID("/p2pnode/crdt/sync/2")

// The kinds that only PrivateProtocol has.
const (
	Push    Kind = 5 + iota // has the server fetch commits from the client
	Compare                 // compares all common documents
	Feed                    // carries news, and has no answer
	Locate                  // asks for the addresses of members
)

const (
	// AmendmentsSizeMax is the size of a list of amendments in bytes: about twice that of a full roster.
	AmendmentsSizeMax = 4 << 20
	// PrivateRequestSizeMax is the longest request of PrivateProtocol in bytes.
	PrivateRequestSizeMax = RequestSizeMax + cardSizeMax + 128 + AmendmentsSizeMax
	// amendmentSizeMin is less than any amendment takes: it has an author and a signature.
	amendmentSizeMin = 96
	cardSizeMax      = 512
	signerPurpose    = "p2pnode/crdt/signer/2\x00"
)

// Signer is a key that authorises a request in place of the connection's.
type Signer struct {
	Author    commit.Author
	Signature commit.Signature
}

// Sign returns the signer of a request with this proof, which binds it to the document and both peers.
func Sign(key ed25519.PrivateKey, proof [32]byte) *Signer {
	return &Signer{commit.AuthorOf(key), commit.Signature(ed25519.Sign(key, slices.Concat([]byte(signerPurpose), proof[:])))}
}

// Verify reports whether the signer has signed a proof.
func (s *Signer) Verify(proof [32]byte) bool {
	return ed25519.Verify(s.Author[:], slices.Concat([]byte(signerPurpose), proof[:]), s.Signature[:])
}

// AppendPrivate appends the request's bytes for PrivateProtocol.
func (r *Request) AppendPrivate(b []byte) []byte {
	b = r.Append(b)
	if r.Kind == Redeem {
		var card string
		if r.Card != nil {
			card = r.Card.String()
		}
		b = pack.AppendSized(b, []byte(card))
	}
	if r.Signer == nil {
		b = append(b, 0)
	} else {
		b = append(append(append(b, 1), r.Signer.Author[:]...), r.Signer.Signature[:]...)
	}
	return AppendAmendments(b, r.Amendments)
}

// DecodePrivateRequest reads a request of PrivateProtocol about one document. It verifies a card's signature.
func DecodePrivateRequest(data []byte) (r Request, err error) {
	p := newParser(data)
	r.Kind = Kind(p.Byte())
	p.Copy(r.Topic[:])
	p.Copy(r.Proof[:])
	switch r.Kind {
	case Pull, Push:
		r.Commits, r.Have = p.MinimalUvarint(), p.landmarks()
	case Redeem:
		p.Copy(r.Secret[:])
		r.Card = p.card()
	case Survey:
		r.Ranges = p.ranges()
	default:
		p.Fail(ErrVersion)
	}
	if p.upTo(1) == 1 {
		r.Signer = new(Signer)
		p.Copy(r.Signer.Author[:])
		p.Copy(r.Signer.Signature[:])
	}
	r.Amendments = p.amendments()
	return finish(p, "request", r)
}

// AppendAmendments appends as many amendments, from the first on, as fit in AmendmentsSizeMax.
func AppendAmendments(b []byte, list []block.Block) []byte {
	size := binary.MaxVarintLen32
	for i, a := range list {
		size += binary.MaxVarintLen32 + a.Size()
		if size > AmendmentsSizeMax {
			list = list[:i]
			break
		}
	}
	return appendBlocks(b, list)
}

// DecodeAmendments reads a list of amendments. It checks only that they are blocks of plausible sizes.
func DecodeAmendments(data []byte) ([]block.Block, error) {
	p := newParser(data)
	list := p.amendments()
	return finish(p, "amendments", list)
}

func appendBlocks(b []byte, list []block.Block) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, c := range list {
		b = pack.AppendSized(b, c.RawData())
	}
	return b
}

func (p *parser) amendments() []block.Block {
	return p.blocks(p.Len()/amendmentSizeMin, AmendmentsSizeMax)
}

// blocks reads up to most commits of size bytes in all.
func (p *parser) blocks(most, size int) (list []block.Block) {
	for range p.upTo(most) {
		raw := p.Bytes(p.upTo(size))
		size -= len(raw)
		if p.Err() != nil {
			return nil
		}
		b, err := commit.Block(raw)
		if err != nil {
			p.Fail(ErrMalformed)
			return nil
		}
		list = append(list, b)
	}
	return list
}

func (p *parser) card() *commit.Card {
	text := string(p.Bytes(p.upTo(cardSizeMax)))
	if text == "" {
		return nil
	}
	c, err := commit.ParseCard(text)
	p.Require(err == nil && c.String() == text)
	return &c
}
