// Package webfile holds the rules that the gateway and web links share: which range of a file answers a request, and
// in which order a page lists a folder. internal/testbed/rangetest tests both servers against the first.
package webfile

import (
	"math"
	"net/http"
	"strconv"
	"strings"
)

const digits = "0123456789"

// A Range runs from the byte First to the byte Last. A negative First means the last -First bytes.
type Range struct{ First, Last int64 }

// String returns the range as it follows "bytes=".
func (b Range) String() string {
	switch {
	case b.First < 0:
		return strconv.FormatInt(b.First, 10)
	case b.Last == math.MaxInt64:
		return strconv.FormatInt(b.First, 10) + "-"
	}
	return strconv.FormatInt(b.First, 10) + "-" + strconv.FormatInt(b.Last, 10)
}

// ParseRanges returns the ranges of a request, and whether they are well-formed. Only GET has ranges, and only in bytes
// (RFC 9110, 14.2). The caller evaluates If-Range.
func ParseRanges(r *http.Request) (ranges []Range, ok bool) {
	unit, set, _ := strings.Cut(r.Header.Get("Range"), "=")
	if r.Method != http.MethodGet || !strings.EqualFold(strings.TrimSpace(unit), "bytes") {
		return nil, true
	}

	// A range is "first-last", "first-" for the rest of the file, or "-n" for its last n bytes.
	for text := range strings.SplitSeq(set, ",") {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		first, last, dash := strings.Cut(text, "-")
		if !dash || first+last == "" || strings.Trim(first+last, digits) != "" {
			return nil, false
		}

		b := Range{number(first), math.MaxInt64}
		switch {
		case first == "":
			b.First = -number(last)
			if b.First == 0 { // no file satisfies a range of its last 0 bytes
				b.First = math.MaxInt64
			}
		case last != "":
			b.Last = number(last)
		}
		if b.Last < b.First {
			return nil, false
		}
		ranges = append(ranges, b)
	}
	return ranges, len(ranges) > 0
}

// number parses digits, and saturates on overflow.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64) // it returns 0 for no digits, and the maximum for too many
	return n
}

// Choose returns the first range that begins within size bytes, cut to them. An answer has only one range, since each
// further one would cost another walk.
func Choose(ranges []Range, size int64) (_ Range, found bool) {
	for _, b := range ranges {
		if b.First < 0 {
			b.First = max(size+b.First, 0)
		}
		if b.First < size {
			return Range{b.First, min(b.Last, size-1)}, true
		}
	}
	return Range{}, false
}
