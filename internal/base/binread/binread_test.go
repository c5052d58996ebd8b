package binread

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"testing"
)

var errBad = errors.New("bad")

// FuzzReader compares each read with encoding/binary, at an offset.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{"", "\x00", "\x80", "\x81\x00a", "\x02ab", "\x02abc", "\x03ab", "\x80\x01",
		"\x81\x80\x80\x80\x10a", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"} {
		for _, limit := range []int{-1, 0, 1, 2, math.MaxInt} {
			f.Add([]byte(seed), limit)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, limit int) {
		start := New(append([]byte{7}, data...), errBad)
		if b := start.Byte(); b != 7 {
			t.Fatalf("Byte = %d", b)
		}
		want, size := binary.Uvarint(data)
		number := func(name string, read func(*Reader) uint64, valid bool) {
			r := start
			if n := read(&r); valid && (n != want || r.Err() != nil || !bytes.Equal(r.Peek(), data[size:])) ||
				!valid && (n != 0 || r.Err() != errBad || r.Len() > 0) {
				t.Errorf("%s = %d, %v, with %d bytes left", name, n, r.Err(), r.Len())
			}
		}
		fits := size > 0 && limit >= 0 && want <= uint64(min(limit, len(data)-size))
		number("Uvarint", (*Reader).Uvarint, size > 0)
		number("MinimalUvarint", (*Reader).MinimalUvarint, size == len(binary.AppendUvarint(nil, want)))
		number("Count", func(r *Reader) uint64 { return uint64(r.Count(limit)) }, fits)
		if signed, _ := binary.Varint(data); Unzigzag(want) != signed {
			t.Errorf("Unzigzag(%d) = %d, want %d", want, Unzigzag(want), signed)
		}

		r := start
		if b := r.Sized(limit); fits != (r.Err() == nil) || cap(b) > len(b) || fits && !bytes.Equal(b, data[size:][:want]) {
			t.Errorf("Sized = %x, %v", b, r.Err())
		}
		r = start
		if b := r.Bytes(limit); (b == nil) != (limit < 0 || limit > len(data)) || errors.Is(r.End(), errBad) != (limit != len(data)) {
			t.Errorf("Bytes = %x, and End = %v", b, r.Err())
		}
	})
}

func TestFirstErrorSticks(t *testing.T) {
	r, first := New([]byte("abcd"), errBad), errors.New("first")
	var got [2]byte
	r.Require(true)
	r.Copy(got[:])
	r.Fail(first)
	r.Require(false)
	r.Copy(got[:])
	if string(got[:]) != "ab" || r.Byte() != 0 || r.End() != first {
		t.Errorf("read %q, with the error %v", got, r.Err())
	}
}
