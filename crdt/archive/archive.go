// Package archive holds a document in one file, with all its history.
//
// The file is a CAR (version 1), which any IPFS tool can read. Its one root is the block of
// the heads and their signatures (commit.Heads); that comes first, and then all commits,
// parents before children. So whoever has the file can check all of it, and needs nothing else.
// Of a document whose history was forgotten the base comes before the commits, cut into raw blocks.
//
// It knows no files, and no network: it writes and reads streams.
//
// Invariant: what Read has returned was in one stream of limited size, each block hashes to
// its CID, and nothing of it is trusted: that is for crdt.Doc.Apply, which rejects what is
// not authentic.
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
	"github.com/p2pnode/p2pnode/internal/car"
)

// Errors of Read and Import.
var (
	// ErrMalformed means a stream that Write would not have written.
	ErrMalformed = errors.New("malformed archive")
	// ErrLimit means an archive that is too large.
	ErrLimit = errors.New("archive over the limit")
	// ErrIncomplete means an archive in which commits are missing, or invalid.
	ErrIncomplete = errors.New("incomplete archive")
)

// SizeMax is how many bytes the blocks of an archive may have. All are in memory until the heads
// have proven that they are authentic.
const SizeMax = 256 << 20

// blockMax is the largest block: one of heads.
const blockMax = 1 << 20

// bufferSize is how many bytes are written at once: most commits are tiny.
const bufferSize = 64 << 10

// Write writes a document, of which no edits may be open. The blocks are those of its commits.
func Write(w io.Writer, d *crdt.Doc, blocks crdt.Blocks) error {
	heads, err := d.Heads()
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	root := &commit.Heads{Doc: d.ID()}
	for _, h := range heads {
		root.Heads = append(root.Heads, commit.Parent(h))
	}
	b, err := root.Encode()
	if err != nil {
		return fmt.Errorf("export %s: %w", d.ID(), err)
	}
	out := bufio.NewWriterSize(w, bufferSize)
	// A bufio.Writer keeps its first error, which Flush tells.
	_ = car.WriteHeader(out, b.Cid())
	_ = car.WriteBlock(out, b)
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

// Archive is what was read.
type Archive struct {
	Doc    commit.ID
	Heads  []crdt.Head
	Base   *crdt.Base // with which the history begins, or nil
	Blocks []block.Block
}

// Read reads an archive to its end.
func Read(r io.Reader) (*Archive, error) {
	in, err := car.NewReader(r)
	if err != nil {
		return nil, fmt.Errorf("import: %w: %w", ErrMalformed, err)
	}
	b, err := next(in)
	if err != nil {
		return nil, fmt.Errorf("import: heads: %w", ended(err))
	}
	if !slices.Equal(in.Roots, []cid.Cid{b.Cid()}) {
		return nil, fmt.Errorf("import: not a CAR of which the one root comes first: %w", ErrMalformed)
	}
	root, err := commit.DecodeHeads(b)
	if err != nil {
		return nil, fmt.Errorf("import: %w: %w", ErrMalformed, err)
	}
	a := &Archive{Doc: root.Doc}
	for _, h := range root.Heads {
		a.Heads = append(a.Heads, crdt.Head(h))
	}
	var base []byte
	for size := 0; ; {
		b, err := next(in)
		if errors.Is(err, io.EOF) {
			return a, a.begin(base)
		}
		if err != nil {
			return nil, fmt.Errorf("import %s: block %d: %w", a.Doc, len(a.Blocks), err)
		}
		if size += b.Size(); size > SizeMax {
			return nil, fmt.Errorf("import %s: %w (%d bytes)", a.Doc, ErrLimit, SizeMax)
		}
		if b.Cid().Type() == cid.Raw && len(a.Blocks) == 0 {
			base = append(base, b.RawData()...)
			continue
		}
		a.Blocks = append(a.Blocks, b)
	}
}

// begin reads the base, of which these are the bytes.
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

// ended is what it means that the stream ends before anything is there.
func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("the stream ends: %w", ErrMalformed)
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

// Open is a replica to import the archive into where nothing else of the document is.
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

// Import applies an archive to a replica of its document, which checks all of it. Who holds the
// replica must keep what the report says was applied. Commits before the replica's horizon are no error.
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
		return report, fmt.Errorf("import %s: nothing proves its beginning: %w", a.Doc, ErrIncomplete)
	}
	return report, nil
}
