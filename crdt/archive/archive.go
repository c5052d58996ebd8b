// Package archive exports a document and its history as one stream, and imports it.
//
// [Write] exports. [Read] parses an archive, [Archive.Open] returns a replica for it, and [Archive.Import] applies
// its commits to a replica.
//
// An archive is a self-contained, verifiable CARv1 that any IPFS tool can read. Its single root
// and first block holds the signed heads ([commit.Heads]). A compacted document's base follows,
// split into raw blocks, and then all commits, parents before children. A node adds the document's
// attachments: see [WriteBeforeAttachments] and [Split].
//
// Invariant: Read returns a bounded amount of data, and each block hashes to its CID. Nothing
// else is trusted: [crdt.Doc.Apply] rejects forged commits.
package archive

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/content/car"
)

// Errors of Read and Import.
var (
	// ErrMalformed means that the stream is not a valid archive.
	ErrMalformed = errors.New("malformed archive")
	// ErrLimit means that an archive exceeds SizeMax.
	ErrLimit = errors.New("archive over the limit")
	// ErrIncomplete means that commits are missing or invalid.
	ErrIncomplete = errors.New("incomplete archive")
)

// SizeMax is the maximum total size of an archive's blocks in bytes. They all stay in memory
// until the heads authenticate them.
const SizeMax = 256 << 20

// blockMax is the largest block: one of heads.
const blockMax = 1 << 20

// bufferSize is the size of a write in bytes. Most commits are tiny, so they are buffered.
const bufferSize = 64 << 10

// Write exports d, whose edits must be sealed, reading its commits from blocks.
func Write(w io.Writer, d *crdt.Doc, blocks crdt.Blocks) error {
	return WriteWithCheckpoints(w, d, blocks, nil)
}

// WriteWithCheckpoints is Write with former heads, oldest first, which the root lists with the present ones. They let an
// importer serve a long history in parts. Too many are thinned out evenly.
func WriteWithCheckpoints(w io.Writer, d *crdt.Doc, blocks crdt.Blocks, checkpoints []crdt.Head) error {
	heads, err := d.Heads()
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}

	// The root block lists the heads, with as many checkpoints as still fit.
	n := min(len(checkpoints), commit.HeadsMax-len(heads))
	for i := range n {
		heads = append(heads, checkpoints[int64(i)*int64(len(checkpoints))/int64(n)])
	}
	slices.SortFunc(heads, func(a, b crdt.Head) int { return a.ID.Compare(b.ID) })
	heads = slices.CompactFunc(heads, func(a, b crdt.Head) bool { return a.ID == b.ID })
	root := &commit.Heads{Doc: d.ID()}
	for _, h := range heads {
		root.Heads = append(root.Heads, commit.Parent(h))
	}
	b, err := root.Encode()
	if err != nil {
		return fmt.Errorf("export %s: %w", d.ID(), err)
	}

	out := bufio.NewWriterSize(w, bufferSize)
	// A bufio.Writer keeps its first error, which Flush returns.
	_ = car.WriteHeader(out, b.Cid())
	_ = car.WriteBlock(out, b)

	// The base of a compacted history may exceed a block, so it precedes the commits in raw parts.
	if d.Compacted() {
		base, err := d.Origin()
		if err != nil {
			return fmt.Errorf("export %s: %w", d.ID(), err)
		}
		for part := range slices.Chunk(base.Encode(), blockMax) {
			b, err := block.New(part, block.Prefix{Codec: cid.Raw})
			if err != nil {
				return fmt.Errorf("export %s: %w", d.ID(), err)
			}
			_ = car.WriteBlock(out, b)
		}
	}

	for e, err := range d.Commits() {
		if err == nil {
			b, err = blocks.Block(e.ID)
		}
		if err != nil {
			return fmt.Errorf("export %s: %w", d.ID(), err)
		}
		if car.WriteBlock(out, b) != nil {
			break
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("export %s: %w", d.ID(), err)
	}
	return nil
}

// Archive is the result of Read.
type Archive struct {
	Doc    commit.ID
	Heads  []crdt.Head // with any checkpoints
	Base   *crdt.Base  // the start of a compacted history, or nil
	Blocks []block.Block
}

// Read reads an archive to its end.
func Read(r io.Reader) (*Archive, error) {
	in, err := car.NewReader(r)
	if err != nil {
		return nil, fmt.Errorf("import: %w: %w", ErrMalformed, err)
	}

	// The first block is the root, which names the document and its signed heads.
	b, err := next(in)
	if err != nil {
		return nil, fmt.Errorf("import: heads: %w", ended(err))
	}
	if !slices.Equal(in.Roots, []cid.Cid{b.Cid()}) {
		return nil, fmt.Errorf("import: the CAR must have one root, as its first block: %w", ErrMalformed)
	}
	root, err := commit.DecodeHeads(b)
	if err != nil {
		return nil, fmt.Errorf("import: %w: %w", ErrMalformed, err)
	}
	a := &Archive{Doc: root.Doc}
	for _, h := range root.Heads {
		a.Heads = append(a.Heads, crdt.Head(h))
	}

	// Raw blocks before the first commit are the parts of a base.
	var base []byte
	for size := 0; ; {
		b, err := next(in)
		if errors.Is(err, io.EOF) {
			return a, a.begin(base)
		}
		if err != nil {
			return nil, fmt.Errorf("import %s: block %d: %w", a.Doc, len(a.Blocks), err)
		}
		size += b.Size()
		if size > SizeMax {
			return nil, fmt.Errorf("import %s: %w (%d bytes)", a.Doc, ErrLimit, SizeMax)
		}
		if b.Cid().Type() == cid.Raw && len(a.Blocks) == 0 {
			base = append(base, b.RawData()...)
			continue
		}
		a.Blocks = append(a.Blocks, b)
	}
}

// begin decodes the archive's base, if it has one.
func (a *Archive) begin(data []byte) error {
	if len(data) == 0 {
		return nil
	}
	b, err := crdt.DecodeBase(data)
	if err != nil {
		return fmt.Errorf("import %s: %w: %w", a.Doc, ErrMalformed, err)
	}
	a.Base = &b
	return nil
}

// ended turns an early io.EOF into ErrMalformed.
func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("unexpected end of stream: %w", ErrMalformed)
	}
	return err
}

// next reads a block. At the end of the stream it returns io.EOF.
func next(in *car.Reader) (block.Block, error) {
	c, data, err := in.Next()
	if errors.Is(err, io.EOF) {
		return block.Block{}, err
	}
	if err != nil {
		return block.Block{}, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if len(data) > blockMax {
		return block.Block{}, fmt.Errorf("a block of %d bytes: %w", len(data), ErrMalformed)
	}
	b, err := block.Verify(c, data)
	if err != nil {
		return block.Block{}, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return b, nil
}

// Open returns a new replica to import the archive into.
func (a *Archive) Open(author commit.Author, blocks crdt.Blocks) (*crdt.Doc, error) {
	if a.Base == nil {
		return crdt.New(a.Doc, author, blocks), nil
	}
	d, err := crdt.Begin(a.Doc, *a.Base, author, blocks)
	if err != nil {
		return nil, fmt.Errorf("import: %w: %w", ErrMalformed, err)
	}
	return d, nil
}

// Import verifies and applies the archive to a replica of its document. The caller must store
// the report's applied commits. Commits before the replica's horizon are not an error.
func (a *Archive) Import(d *crdt.Doc) (crdt.Report, error) {
	if d.ID() != a.Doc {
		return crdt.Report{}, fmt.Errorf("import %s into %s: %w", a.Doc, d.ID(), ErrMalformed)
	}
	if len(a.Heads) == 0 {
		return crdt.Report{}, fmt.Errorf("import %s: no heads: %w", a.Doc, ErrIncomplete)
	}
	report, err := d.Apply(a.Blocks, a.Heads)
	if err != nil {
		return report, fmt.Errorf("import: %w", err)
	}
	for _, h := range a.Heads {
		excluded := func(x crdt.Rejection) bool { return x.ID == h.ID && errors.Is(x.Err, crdt.ErrBeforeHorizon) }
		if !d.Has(h.ID) && !slices.ContainsFunc(report.Rejected, excluded) {
			return report, fmt.Errorf("import %s: head %s: %w, %d rejected, %d missing", a.Doc, h.ID, ErrIncomplete, len(report.Rejected), len(report.Missing))
		}
	}
	if d.Compacted() && !d.Proven() {
		return report, fmt.Errorf("import %s: no commit proves its base: %w", a.Doc, ErrIncomplete)
	}
	return report, nil
}
