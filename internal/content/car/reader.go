package car

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ipfs/go-cid"
)

// creditMin is how many bytes a Reader allocates for a declared length before any have arrived.
const creditMin = 4096

// Reader reads an archive from a stream.
type Reader struct {
	Roots []cid.Cid

	in      *bufio.Reader
	payload *io.LimitedReader // the CARv1 inside a CARv2; nil for version 1
	credit  int               // bytes that may be allocated ahead of their arrival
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
	r := &Reader{in: bufio.NewReader(source{in}), credit: creditMin}
	head, err := r.in.Peek(headerSizeV2)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}

	// Of a CARv2, only the CARv1 inside is read.
	if offset, size, ok := parseV2(head); ok {
		if _, err := io.CopyN(io.Discard, r.in, offset); err != nil {
			return nil, cutOff(err)
		}
		r.payload = &io.LimitedReader{R: r.in, N: size}
		r.in = bufio.NewReader(r.payload)
	}

	header, err := r.frame(headerMax)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errHeader, cutOff(err))
	}
	if r.Roots, err = parseHeader(header); err != nil {
		return nil, err
	}
	return r, nil
}

// Next returns the next section, or io.EOF after the last. The caller owns the data.
func (r *Reader) Next() (cid.Cid, []byte, error) {
	section, err := r.frame(sectionMax)
	if err == nil && len(section) == 0 {
		err = r.skipPadding()
	}
	// A CARv2 declares its payload's size, so an earlier end is a truncation.
	if r.payload != nil && r.payload.N > 0 {
		err = cutOff(err)
	}
	if err != nil {
		return cid.Undef, nil, err
	}
	n, c, err := cid.CidFromBytes(section)
	if err != nil {
		return cid.Undef, nil, fmt.Errorf("read section: %w", cutOff(err))
	}
	return c, section[n:], nil
}

// frame reads a length and that many bytes.
func (r *Reader) frame(limit uint64) ([]byte, error) {
	size, err := binary.ReadUvarint(r.in)
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, fmt.Errorf("section of %d bytes exceeds the limit of %d", size, limit)
	}

	// The size is a stranger's claim, so the buffer grows in steps. Each step that arrives raises the credit for the
	// next.
	var data []byte
	for have := 0; have < int(size); have = len(data) {
		step := min(int(size)-have, r.credit)
		data = slices.Grow(data, step)[:have+step]
		if _, err := io.ReadFull(r.in, data[have:]); err != nil {
			return nil, cutOff(err)
		}
		r.credit = min(r.credit+step, sectionMax)
	}
	return data, nil
}

// skipPadding returns io.EOF if only zeros are left. Systems that store pieces of fixed
// sizes pad archives that way.
func (r *Reader) skipPadding() error {
	for {
		b, err := r.in.ReadByte()
		if err != nil {
			return err
		}
		if b != 0 {
			return errors.New("data follows an empty section")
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
