// Package binread reads varints and byte strings from untrusted input. The first error sticks and discards the rest of
// the input, so a decoder reads all its fields and checks once, with [Reader.End] or [Reader.Err].
//
// Invariant: no input makes a read panic, and only End allocates. Byte strings alias the input, without spare capacity.
package binread

import (
	"encoding/binary"
	"fmt"
)

// Reader consumes a byte slice. After an error it returns zeros. A copy reads on independently.
type Reader struct {
	data      []byte
	at        int // an offset, since reslicing data would cost a write barrier per field
	err       error
	malformed error
}

// New returns a reader of data, which must not change. A missing or invalid field fails it with malformed, which must
// not be nil.
func New(data []byte, malformed error) Reader { return Reader{data: data, malformed: malformed} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Fail records err, unless there is an earlier error.
func (r *Reader) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.at = len(r.data)
}

// Require fails the input as malformed unless ok.
func (r *Reader) Require(ok bool) {
	if !ok {
		r.Fail(r.malformed)
	}
}

// End returns the first error. Unread bytes are one.
func (r *Reader) End() error {
	if n := r.Len(); n > 0 {
		r.Fail(fmt.Errorf("%d trailing bytes: %w", n, r.malformed))
	}
	return r.err
}

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.data) - r.at }

// Peek returns the unread bytes without consuming them.
func (r *Reader) Peek() []byte { return r.data[r.at:len(r.data):len(r.data)] }

// Bytes reads n bytes, or returns nil if they are missing.
func (r *Reader) Bytes(n int) []byte {
	if uint(n) > uint(r.Len()) {
		r.Fail(r.malformed)
		return nil
	}
	r.at += n
	return r.data[r.at-n : r.at : r.at]
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Bytes(1); b != nil {
		return b[0]
	}
	return 0
}

// Copy reads len(dst) bytes into dst.
func (r *Reader) Copy(dst []byte) { copy(dst, r.Bytes(len(dst))) }

// Uvarint reads an unsigned varint. Like encoding/binary, it accepts padded forms.
func (r *Reader) Uvarint() uint64 {
	n, size := binary.Uvarint(r.data[r.at:])
	if size <= 0 {
		r.Fail(r.malformed)
		return 0
	}
	r.at += size
	return n
}

// MinimalUvarint accepts only the shortest form of a number, for formats in which equal values have equal bytes.
func (r *Reader) MinimalUvarint() uint64 {
	if r.at < len(r.data) && r.data[r.at] < 0x80 {
		r.at++
		return uint64(r.data[r.at-1])
	}
	n, size := binary.Uvarint(r.data[r.at:])
	if size <= 0 || r.data[r.at+size-1] == 0 {
		r.Fail(r.malformed)
		return 0
	}
	r.at += size
	return n
}

// Count reads a Uvarint that counts the following items: at most limit, and no more than there are unread bytes.
func (r *Reader) Count(limit int) int {
	n := r.Uvarint()
	if n > uint64(r.Len()) || int(n) > limit {
		r.Fail(r.malformed)
		return 0
	}
	return int(n)
}

// Sized reads a Count and that many bytes.
func (r *Reader) Sized(limit int) []byte { return r.Bytes(r.Count(limit)) }

// Unzigzag returns the signed number that [binary.AppendVarint] writes as n.
func Unzigzag(n uint64) int64 { return int64(n>>1) ^ -int64(n&1) }
