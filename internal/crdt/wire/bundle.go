package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// window is the zstd window of a bundle in bytes, which a reader needs in memory.
const window = 1 << 20

// Section is a part of a bundle: commits with their heads, or the base that the later sections build on.
type Section struct {
	Base   *crdt.Base // or nil
	Heads  []crdt.Head
	Blocks []block.Block
}

// BundleWriter writes a bundle: a Base, if there is one; each section's Heads, then its blocks one
// by one.
type BundleWriter struct {
	z    compressor
	open bool // there is a section
	buf  []byte
}

// NewBundleWriter begins a bundle.
func NewBundleWriter(w io.Writer) *BundleWriter {
	return &BundleWriter{z: compressor{w: w}}
}

// delegatedMark is how release 0.6.0 begins the bundle of a delegated document. It is skipped.
const delegatedMark = 3

// extendedMark precedes a section that has an extended commit.
const extendedMark = 4

// Section writes a whole section. One that has a [commit.Commit.Extended] commit follows a mark, at which release 0.6.0
// stops with ErrVersion, whereas it would penalise the sender for the commit.
func (w *BundleWriter) Section(heads []crdt.Head, blocks []block.Block) error {
	err := w.begin(heads, slices.ContainsFunc(blocks, commit.IsExtended))
	for i := 0; i < len(blocks) && err == nil; i++ {
		err = w.Block(blocks[i])
	}
	return err
}

// Base writes a base, which must precede the sections.
func (w *BundleWriter) Base(b crdt.Base) error {
	return w.write(pack.AppendSized([]byte{2}, b.Encode()))
}

// Heads begins a section.
func (w *BundleWriter) Heads(heads []crdt.Head) error { return w.begin(heads, false) }

func (w *BundleWriter) begin(heads []crdt.Head, isExtended bool) error {
	if len(heads) > SectionHeadsMax {
		return fmt.Errorf("write bundle: %d heads: %w", len(heads), ErrLimit)
	}
	b := w.buf[:0]
	if w.open {
		b = append(b, 0)
	}
	if isExtended {
		b = append(b, extendedMark)
	}
	w.open, w.buf = true, appendHeads(append(b, 1), heads)
	return w.write(w.buf)
}

func appendHeads(b []byte, heads []crdt.Head) []byte {
	b = binary.AppendUvarint(b, uint64(len(heads)))
	for _, h := range heads {
		b = append(append(b, h.ID[:]...), h.Signature[:]...)
	}
	return b
}

// Block adds a commit to the section.
func (w *BundleWriter) Block(b block.Block) error {
	w.buf = pack.AppendSized(w.buf[:0], b.RawData())
	return w.write(w.buf)
}

func (w *BundleWriter) write(b []byte) error {
	if err := w.z.write(b); err != nil {
		return fmt.Errorf("write bundle: %w", err)
	}
	return nil
}

// Flush sends what was written so far, unless the bundle is still too small to be compressed.
func (w *BundleWriter) Flush() error {
	if w.z.z == nil {
		return nil
	}
	if err := w.z.z.Flush(); err != nil {
		return fmt.Errorf("write bundle: %w", err)
	}
	return nil
}

// Close ends the bundle.
func (w *BundleWriter) Close() error {
	b := w.buf[:0]
	if w.open {
		b = append(b, 0)
	}
	if err := w.write(append(b, 0)); err != nil {
		return err
	}
	if err := w.z.close(); err != nil {
		return fmt.Errorf("write bundle: %w", err)
	}
	return nil
}

// source wraps a reader and remembers its error, so that a broken stream can be told from a malformed bundle.
type source struct {
	r   io.Reader
	err error // or nil
}

func (s *source) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && err != io.EOF { // a lost connection may wrap io.EOF
		s.err = err
	}
	return n, err
}

// BundleReader reads a bundle.
type BundleReader struct {
	source *source
	z      *zstd.Decoder
	r      *bufio.Reader
	begun  bool // a section was read
}

// NewBundleReader reads a bundle from r. It must be closed.
func NewBundleReader(r io.Reader) *BundleReader {
	s := &source{r: r}
	z, err := zstd.NewReader(s, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		panic(err) // the options are right
	}
	return &BundleReader{source: s, z: z, r: bufio.NewReader(z)}
}

// Close frees the decoder. It does not close the underlying reader.
func (r *BundleReader) Close() { r.z.Close() }

// Next reads the next section. After the last one it returns io.EOF. A truncated bundle is malformed.
func (r *BundleReader) Next() (Section, error) {
	var s Section
	tag, err := r.r.ReadByte()
	if err == nil && tag == delegatedMark && !r.begun {
		tag, err = r.r.ReadByte()
	}
	if err == nil && tag == extendedMark {
		tag, err = r.r.ReadByte()
	}
	begun := r.begun
	r.begun = true
	switch {
	case err != nil:
	case tag == 0:
		return s, io.EOF
	case tag == 1:
		if err = r.heads(&s); err == nil {
			err = r.blocks(&s)
		}
	case tag == 2 && !begun:
		err = r.base(&s)
	case tag == 2:
		err = errors.New("a base after other sections")
	default:
		err = fmt.Errorf("section of kind %d: %w", tag, ErrVersion)
	}
	if err != nil {
		return Section{}, fmt.Errorf("read bundle: %w", r.explain(err))
	}
	return s, nil
}

// explain attributes an error either to the stream or to the bundle's bytes.
func (r *BundleReader) explain(err error) error {
	switch {
	case errors.Is(r.source.err, io.EOF): // it must not pass for the bundle's end
		return fmt.Errorf("%v: %w", r.source.err, io.ErrUnexpectedEOF)
	case r.source.err != nil:
		return r.source.err
	case errors.Is(err, ErrLimit), errors.Is(err, ErrVersion):
		return err
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("truncated: %w", ErrMalformed)
	}
	return fmt.Errorf("%w: %w", ErrMalformed, err)
}

// readUpTo reads a number from a stream. It need not be minimal.
func readUpTo(r *bufio.Reader, most int) (int, error) {
	n, err := binary.ReadUvarint(r)
	if err == nil && n > uint64(most) {
		err = ErrLimit
	}
	return int(n), err
}

func (r *BundleReader) base(s *Section) error {
	n, err := readUpTo(r.r, BaseSizeMax)
	if err != nil {
		return err
	}
	data, err := r.bytes(n)
	if err != nil {
		return err
	}
	b, err := crdt.DecodeBase(data)
	s.Base = &b
	return err
}

// bytes reads n bytes into a buffer that grows as they arrive.
func (r *BundleReader) bytes(n int) ([]byte, error) {
	if arrived, _ := r.r.Peek(min(n, r.r.Buffered())); len(arrived) == n {
		data := bytes.Clone(arrived)
		_, err := r.r.Discard(n)
		return data, err
	}
	var buf bytes.Buffer
	_, err := io.CopyN(&buf, r.r, int64(n))
	return buf.Bytes(), err
}

func (r *BundleReader) heads(s *Section) error {
	n, err := readUpTo(r.r, SectionHeadsMax)
	if err != nil {
		return err
	}
	for range n {
		h := crdt.Head{Signature: new(commit.Signature)}
		if _, err := io.ReadFull(r.r, h.ID[:]); err != nil {
			return err
		}
		if _, err := io.ReadFull(r.r, h.Signature[:]); err != nil {
			return err
		}
		s.Heads = append(s.Heads, h)
	}
	return nil
}

// blocks reads the blocks of a section into s. Each follows its length, and a length of zero ends the list.
func (r *BundleReader) blocks(s *Section) error {
	size := 0
	for {
		n, err := readUpTo(r.r, commit.SizeMax)
		if n == 0 || err != nil {
			return err
		}
		size += n + BlockSize
		if size > SectionSizeMax {
			return fmt.Errorf("section of more than %d bytes: %w", SectionSizeMax, ErrLimit)
		}
		data, err := r.bytes(n)
		if err != nil {
			return err
		}
		b, err := commit.Block(data)
		if err != nil {
			return err
		}
		s.Blocks = append(s.Blocks, b)
	}
}

const (
	// rawMax is the size up to which a bundle is not compressed, in bytes. Most are that small and hold mainly hashes and
	// signatures, while an encoder allocates megabytes.
	rawMax = 2 << 10
	// rawHeader begins a zstd frame: the magic number, no optional fields, a window of rawMax.
	rawHeader = "\x28\xb5\x2f\xfd\x00\x08"
)

// compressor writes one zstd frame.
type compressor struct {
	w    io.Writer
	held []byte
	z    *zstd.Encoder // nil up to rawMax
}

func (c *compressor) write(b []byte) (err error) {
	if c.z == nil {
		if len(c.held)+len(b) <= rawMax {
			c.held = append(c.held, b...)
			return nil
		}
		if c.z, err = zstd.NewWriter(c.w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window)); err != nil {
			return err
		}
		if _, err := c.z.Write(c.held); err != nil {
			return err
		}
	}
	_, err = c.z.Write(b)
	return err
}

func (c *compressor) close() error {
	if c.z != nil {
		return c.z.Close()
	}
	block := len(c.held)<<3 | 1 // the size, the type raw, the last; in three bytes, little-endian
	_, err := c.w.Write(append(append([]byte(rawHeader), byte(block), byte(block>>8), 0), c.held...))
	return err
}
