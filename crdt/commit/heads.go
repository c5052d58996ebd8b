package commit

import (
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// HeadsMax is the maximum number of heads in a Heads block.
const HeadsMax = 4096

// Heads lists a document's newest commits with their authors' signatures, which an archive
// needs besides the commits. It is this DAG-CBOR array:
//
//	[version 1, link to the first commit, heads]
//	heads    by ascending CID, each [link, 64 bytes]
type Heads struct {
	Doc   ID
	Heads []Parent
}

// Encode returns the block. The heads must be sorted and signed.
func (h *Heads) Encode() (block.Block, error) {
	if len(h.Heads) > HeadsMax || !ascending(h.Heads) {
		return block.Block{}, fmt.Errorf("encode %d heads: unsorted, or %w (%d)", len(h.Heads), ErrLimit, HeadsMax)
	}
	b := appendHead(nil, typeArray, 3)
	b = appendHead(b, typeUnsigned, versionPlain)
	b = appendLink(b, h.Doc)
	b = appendHead(b, typeArray, uint64(len(h.Heads)))
	for _, p := range h.Heads {
		if p.Signature == nil {
			return block.Block{}, fmt.Errorf("encode head %s: no signature: %w", p.ID, ErrMalformed)
		}
		b = appendParent(b, p)
	}
	return block.New(b, block.Prefix{Codec: cid.DagCBOR})
}

// DecodeHeads parses a Heads block without verifying signatures.
func DecodeHeads(b block.Block) (*Heads, error) {
	p := &parser{rest: b.RawData()}
	p.array(3, 3)
	if v := p.unsigned(); p.err == nil && v != versionPlain {
		return nil, fmt.Errorf("decode heads: version %d: %w", v, ErrVersion)
	}
	h := &Heads{Doc: p.link()}
	for range p.array(0, HeadsMax) {
		head := p.parent()
		if head.Signature == nil {
			p.fail("a head without a signature")
		}
		if p.err != nil {
			break
		}
		h.Heads = append(h.Heads, head)
	}
	if p.err == nil && (len(p.rest) > 0 || !ascending(h.Heads)) {
		p.fail("%d trailing bytes, or heads out of order", len(p.rest))
	}
	if p.err != nil {
		return nil, fmt.Errorf("decode heads: %w", p.err)
	}
	return h, nil
}
