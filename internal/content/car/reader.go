package car

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/ipfs/go-cid"
	gocar "github.com/ipld/go-car/v2"
)

// Reader reads an archive from a stream. go-car parses it, but returns io.EOF for many a truncated archive too. So a
// Reader finds the end itself, and takes any io.EOF of go-car for a truncation.
type Reader struct {
	Roots []cid.Cid

	blocks *gocar.BlockReader
	in     *bufio.Reader
	v2     *io.LimitedReader // the part of a CARv2 that ends with its sections; nil for version 1
}

// source keeps a failure that wraps io.EOF, such as a lost connection, from passing for the end.
type source struct{ r io.Reader }

func (s source) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != io.EOF && errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %v", io.ErrUnexpectedEOF, err)
	}
	return n, err
}

// NewReader reads the header of an archive.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: bufio.NewReader(source{in})}
	head, err := r.in.Peek(HeaderSizeV2)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if end, ok := EndV2(head); ok {
		r.v2 = &io.LimitedReader{R: r.in, N: end}
		r.in = bufio.NewReader(r.v2)
	}

	// "Trusted" only turns off go-car's check of the hashes, which block.Verify would repeat.
	r.blocks, err = gocar.NewBlockReader(r.in,
		gocar.MaxAllowedHeaderSize(headerMax), gocar.MaxAllowedSectionSize(sectionMax), gocar.WithTrustedCAR(true))
	if err != nil {
		return nil, fmt.Errorf("missing or invalid CARv1 or CARv2 header: %w", cutOff(err))
	}
	r.Roots = r.blocks.Roots
	if len(r.Roots) > rootsMax {
		return nil, fmt.Errorf("%d roots exceed the limit of %d", len(r.Roots), rootsMax)
	}
	return r, nil
}

// Next returns the next section, or io.EOF after the last. The caller owns the data.
func (r *Reader) Next() (cid.Cid, []byte, error) {
	err := r.checkEnd()
	if r.v2 != nil && r.v2.N > 0 { // a CARv2 declares its size, so an earlier end is a truncation
		err = cutOff(err)
	}
	if err != nil {
		return cid.Undef, nil, err
	}

	b, err := r.blocks.Next()
	if err != nil {
		return cid.Undef, nil, fmt.Errorf("read section: %w", cutOff(err))
	}
	return b.Cid(), b.RawData(), nil
}

// checkEnd returns nil if a section follows, and io.EOF if nothing or only zeros do. Systems that store pieces of fixed
// sizes pad archives that way.
func (r *Reader) checkEnd() error {
	for padded := false; ; padded = true {
		b, err := r.in.ReadByte()
		switch {
		case err != nil:
			return err
		case b != 0 && padded:
			return errors.New("data follows an empty section")
		case b != 0:
			return r.in.UnreadByte()
		}
	}
}

// cutOff keeps an early end from being taken for the proper one.
func cutOff(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
