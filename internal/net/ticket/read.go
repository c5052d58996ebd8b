package ticket

import (
	"encoding/binary"

	"github.com/ipfs/go-cid"
)

// reader takes fields from bytes. After one that is not there all others are empty.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) check(ok bool) {
	if !ok {
		r.failed, r.rest = true, nil
	}
}

// err is ErrDamaged if a field was not there.
func (r *reader) err() error {
	if r.failed {
		return ErrDamaged
	}
	return nil
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

// peek is the next n bytes, or none.
func (r *reader) peek(n int) []byte {
	if n > len(r.rest) {
		return nil
	}
	return r.rest[:n:n]
}

func (r *reader) take(n int) []byte {
	b := r.peek(n)
	if r.check(len(b) == n); r.failed {
		return nil
	}
	r.rest = r.rest[n:]
	return b
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if r.check(size > 0); r.failed {
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// long takes a length, at most so many, and that many bytes.
func (r *reader) long(most int) []byte {
	n := r.number()
	r.check(n <= uint64(most))
	if r.failed {
		return nil
	}
	return r.take(int(n))
}

func (r *reader) cid(b []byte) cid.Cid {
	c, err := cid.Cast(b)
	r.check(err == nil)
	return c
}
