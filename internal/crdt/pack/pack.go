// Package pack encodes the numbers and byte strings of operations and snapshots.
// Numbers are minimal varints, as in encoding/binary.
//
// Invariant: Count never exceeds the remaining input, so an allocation sized by it is backed by
// at least one received byte per item.
package pack

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/base/binread"
)

// ErrMalformed means that the input is not a valid encoding.
var ErrMalformed = errors.New("malformed")

// errNumber is the only error that binread raises here: the other reads check first, and give details.
var errNumber = fmt.Errorf("number: %w", ErrMalformed)

// Reader decodes numbers and byte strings. After the first error it returns zero values.
type Reader struct{ in binread.Reader }

// NewReader reads data, which must not change.
func NewReader(data []byte) *Reader { return &Reader{binread.New(data, errNumber)} }

// Err returns the first error.
func (r *Reader) Err() error { return r.in.Err() }

// Fail records an error, unless there is one already.
func (r *Reader) Fail(format string, args ...any) {
	if r.Err() == nil {
		r.in.Fail(fmt.Errorf(format+": %w", append(args, ErrMalformed)...))
	}
}

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return r.in.Len() }

// End checks that nothing is left.
func (r *Reader) End() {
	if n := r.Len(); n > 0 {
		r.Fail("%d trailing bytes", n)
	}
}

// UpTo reads a number from 0 to most.
func (r *Reader) UpTo(most int) int { return int(r.UpTo64(int64(most))) }

// UpTo64 is UpTo for limits that need more than 32 bits.
func (r *Reader) UpTo64(most int64) int64 {
	n := r.in.MinimalUvarint()
	if most < 0 || n > uint64(most) {
		r.Fail("%d exceeds the limit of %d", n, most)
		return 0
	}
	return int64(n)
}

// Fill reads as many unsigned numbers as the list holds, faster than one by one.
func (r *Reader) Fill(list []uint64) {
	data, at := r.in.Peek(), 0
	for i := range list {
		if at+1 < len(data) {
			// Numbers of one and of two bytes alternate at random, so no branch tells them apart.
			long := uint64(data[at] >> 7)
			if high := uint64(data[at+1]) & -long; high-long < 0x7f {
				list[i] = uint64(data[at]&0x7f) | high<<7
				at += 1 + int(long)
				continue
			}
		}
		r.in.Bytes(at)
		list[i] = r.in.MinimalUvarint()
		data, at = r.in.Peek(), 0
	}
	r.in.Bytes(at)
}

// Signed reads a signed number.
func (r *Reader) Signed() int64 { return Unzigzag(r.in.MinimalUvarint()) }

// Unzigzag returns the signed number that was read as n.
func Unzigzag(n uint64) int64 { return binread.Unzigzag(n) }

// Count reads the number of the following items, each of which takes at least size bytes.
func (r *Reader) Count(size int) int {
	n := r.in.MinimalUvarint()
	if n > uint64(r.Len()/size) {
		r.Fail("%d items of %d bytes declared, %d bytes remaining", n, size, r.Len())
		return 0
	}
	return int(n)
}

// Bytes reads n bytes, which must not be changed.
func (r *Reader) Bytes(n int) []byte {
	if n < 0 || n > r.Len() {
		r.Fail("%d bytes declared, %d remaining", n, r.Len())
		return nil
	}
	return r.in.Bytes(n)
}

// Sized reads a length and that many bytes.
func (r *Reader) Sized() []byte { return r.Bytes(r.Count(1)) }

// AppendUint appends a number that is not negative.
func AppendUint(b []byte, n int) []byte { return binary.AppendUvarint(b, uint64(n)) }

// AppendSized appends bytes with their length before them.
func AppendSized[T string | []byte](b []byte, data T) []byte {
	return append(AppendUint(b, len(data)), data...)
}
