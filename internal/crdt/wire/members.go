package wire

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// The streams of PrivateProtocol that concern all documents of which both peers are members, each by its own rosters:
//
//	compare   6, count, up to BucketsMax; for each bucket: digest (16)
//	          answer: status, the digest of all (16); count and numbers of the buckets that differ; their documents:
//	          count, up to SummariesMax; for each: key (8), print (16); Unclear lists none, and asks for more buckets
//	feed      7, frames until the stream ends
//	frame     type (a byte), size, up to FrameSizeMax, bytes; unknown types are skipped; see also presence.go, frames.go
//	news      the frame of type 1: topic (32); count, up to HeadsMax; for each head: ID (32), signature (64);
//	          count, up to HeadsMax; for each commit: size, bytes; InlineMax bytes in all; without heads it asks for a pull
//	locate    8, count, up to LocateMax; for each: a member's key (32)
//	          answer: status, and after OK for each: count, up to AddrsMax; for each: size, multiaddr
//
// A document's key is the beginning of its topic, as a big-endian number, and its bucket is the key modulo the count. Its
// print is the beginning of the SHA-256 of its topic and sorted heads. A digest is the XOR of prints.
const (
	// BucketsMax is the number of digests in a comparison.
	BucketsMax = 1024
	// SummariesMax is the number of documents in its answer.
	SummariesMax = 1 << 16
	// ComparisonSizeMax is the longest such answer in bytes, without the status.
	ComparisonSizeMax = len(Digest{}) + 2*(1+BucketsMax) + binary.MaxVarintLen32 + SummariesMax*(8+len(Digest{}))
	// FrameSizeMax is the size of a frame's content in bytes.
	FrameSizeMax = 16 << 10
	// LocateMax is the number of members in a request for addresses.
	LocateMax = 16
	// AddrsMax is the number of addresses of each.
	AddrsMax = 16
	// AddrSizeMax is the size of an address in bytes.
	AddrSizeMax = 256
	// LocationsSizeMax is the longest answer with addresses in bytes, without the status.
	LocationsSizeMax = LocateMax * (1 + AddrsMax*(2+AddrSizeMax))

	newsFrame     = 1
	presenceFrame = 2
)

// Digest stands for the heads of one document, or of several.
type Digest [16]byte

// Summary is a document in the answer to a comparison.
type Summary struct {
	Key   uint64
	Print Digest
}

// Comparison is the answer to a Compare request.
type Comparison struct {
	All       Digest
	Buckets   []int // those that differ
	Summaries []Summary
}

// AppendCompare appends a Compare request, which has at least one bucket.
func AppendCompare(b []byte, buckets []Digest) []byte {
	b = binary.AppendUvarint(append(b, byte(Compare)), uint64(len(buckets)))
	for _, d := range buckets {
		b = append(b, d[:]...)
	}
	return b
}

// DecodeCompare reads a Compare request.
func DecodeCompare(data []byte) (buckets []Digest, err error) {
	p := newParser(data)
	p.Require(Kind(p.Byte()) == Compare)
	for n := p.upTo(BucketsMax); n > 0 && p.Err() == nil; n-- {
		buckets = append(buckets, p.digest())
	}
	p.Require(len(buckets) > 0)
	return finish(p, "comparison request", buckets)
}

// Append appends the comparison's bytes. It must be within the limits.
func (c *Comparison) Append(b []byte) []byte {
	b = binary.AppendUvarint(append(b, c.All[:]...), uint64(len(c.Buckets)))
	for _, i := range c.Buckets {
		b = binary.AppendUvarint(b, uint64(i))
	}
	b = binary.AppendUvarint(b, uint64(len(c.Summaries)))
	for _, s := range c.Summaries {
		b = append(binary.BigEndian.AppendUint64(b, s.Key), s.Print[:]...)
	}
	return b
}

// DecodeComparison reads the answer to a Compare request, after its status.
func DecodeComparison(data []byte) (c Comparison, err error) {
	p := newParser(data)
	c.All = p.digest()
	for n := p.upTo(BucketsMax); n > 0 && p.Err() == nil; n-- {
		c.Buckets = append(c.Buckets, p.upTo(BucketsMax-1))
	}
	for n := p.upTo(SummariesMax); n > 0 && p.Err() == nil; n-- {
		c.Summaries = append(c.Summaries, Summary{p.prefix(), p.digest()})
	}
	return finish(p, "comparison", c)
}

// News names heads that its sender has stored, and may include commits.
type News struct {
	Topic  [32]byte
	Heads  []crdt.Head
	Blocks []block.Block
}

// Frame returns the news as a frame of a feed. It must be within the limits.
func (n *News) Frame() []byte {
	b := appendHeads(slices.Clone(n.Topic[:]), n.Heads)
	return pack.AppendSized([]byte{newsFrame}, appendBlocks(b, n.Blocks))
}

// ReadNews reads the next news of a feed, and skips other frames. At the feed's end the error is io.EOF.
func ReadNews(r *bufio.Reader) (News, error) {
	for {
		kind, data, err := readFrame(r)
		if err != nil {
			return News{}, err
		}
		if kind == newsFrame {
			return decodeNews(data)
		}
	}
}

// ReadFeed reads the next News, Presence, Sources, Edit, Hint, Check or Mismatch of a feed, and skips other frames. At the
// feed's end the error is io.EOF.
func ReadFeed(r *bufio.Reader) (any, error) {
	for {
		switch kind, data, err := readFrame(r); {
		case err != nil:
			return nil, err
		case kind == newsFrame:
			return decodeNews(data)
		case kind == presenceFrame:
			return decodePresence(data)
		case kind == sourcesFrame:
			return decodeSources(data)
		case kind == editFrame:
			return decodeEdit(data)
		case kind == hintFrame:
			return decodeHint(data)
		case kind == checkFrame:
			return decodeDigest[Check](data)
		case kind == mismatchFrame:
			return decodeDigest[Mismatch](data)
		}
	}
}

func readFrame(r *bufio.Reader) (kind byte, data []byte, err error) {
	if kind, err = r.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := readUpTo(r, FrameSizeMax)
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(r, int64(size)))
	}
	short := err == nil && len(data) < size
	if err == io.EOF || short {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, nil, fmt.Errorf("read news: %w", err)
	}
	return kind, data, nil
}

func decodeNews(data []byte) (n News, err error) {
	p := newParser(data)
	p.Copy(n.Topic[:])
	for range p.upTo(HeadsMax) {
		h := crdt.Head{Signature: new(commit.Signature)}
		p.Copy(h.ID[:])
		p.Copy(h.Signature[:])
		n.Heads = append(n.Heads, h)
	}
	n.Blocks = p.blocks(HeadsMax, InlineMax)
	return finish(p, "news", n)
}

// AppendLocate appends a Locate request.
func AppendLocate(b []byte, members []commit.Author) []byte {
	b = binary.AppendUvarint(append(b, byte(Locate)), uint64(len(members)))
	for _, m := range members {
		b = append(b, m[:]...)
	}
	return b
}

// DecodeLocate reads a Locate request.
func DecodeLocate(data []byte) (members []commit.Author, err error) {
	p := newParser(data)
	p.Require(Kind(p.Byte()) == Locate)
	for range p.upTo(LocateMax) {
		var m commit.Author
		p.Copy(m[:])
		members = append(members, m)
	}
	return finish(p, "request for addresses", members)
}

// AppendAddrs appends those addresses of one member that are within the limits.
func AppendAddrs(b []byte, addrs []ma.Multiaddr) []byte {
	var list []byte
	n := 0
	for _, a := range addrs {
		if raw := a.Bytes(); n < AddrsMax && len(raw) > 0 && len(raw) <= AddrSizeMax {
			list, n = pack.AppendSized(list, raw), n+1
		}
	}
	return append(append(b, byte(n)), list...)
}

// DecodeAddrs reads the addresses of n members. It skips those with unknown protocols.
func DecodeAddrs(data []byte, n int) ([][]ma.Multiaddr, error) {
	p := newParser(data)
	lists := make([][]ma.Multiaddr, n)
	for i := range lists {
		for range p.upTo(AddrsMax) {
			if a, err := ma.NewMultiaddrBytes(p.Bytes(p.upTo(AddrSizeMax))); err == nil {
				lists[i] = append(lists[i], a)
			}
		}
	}
	return finish(p, "addresses", lists)
}

func (p *parser) digest() (d Digest) {
	p.Copy(d[:])
	return d
}
