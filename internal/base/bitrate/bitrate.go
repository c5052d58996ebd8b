// Package bitrate parses and formats transfer rates such as 20mbit or 2.5MB.
package bitrate

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/quantity"
)

// A Rate is a number of bits per second.
type Rate int64

// rateMax is a terabyte per second; anything faster is a typo.
const rateMax = 8e12

// FromBytes returns the rate of n bytes per second.
func FromBytes(n int64) Rate { return Rate(n * 8) }

// Bytes returns r in bytes per second.
func (r Rate) Bytes() int64 { return int64(r) / 8 }

// Parse parses 0, or a number and a unit: bit, kbit, mbit, gbit or bps, kbps, Mbps, Gbps for bits, and
// kB, MB, GB, KiB, MiB, GiB for bytes; "/s" may follow. It rejects text that could mean either bits or
// bytes, such as 2mb or 2000.
func Parse(text string) (Rate, error) {
	n, unit, err := quantity.Split(text)
	if errors.Is(err, quantity.ErrAmbiguous) {
		return 0, fmt.Errorf("%q: %w", text, err)
	}
	if err == nil && n == 0 && unit == "" {
		return 0, nil
	}
	each, known := bitsOf(unit)
	if bits := n * each; err == nil && known && bits <= rateMax && (bits >= 1 || n == 0) {
		return Rate(math.Round(bits)), nil
	}
	if regexp.MustCompile(`^(?i)[kmg]b(/s|ps)?$`).MatchString(unit) && !known {
		return 0, fmt.Errorf("%q is not a rate: the unit may mean bits or bytes; write mbit or MB, kbit or kB", text)
	}
	return 0, fmt.Errorf("%q is not a rate such as 20mbit or 2.5MB, or 0", text)
}

// bitsOf returns the bits per second in a unit. The case of a lone B or b decides between bytes and bits.
func bitsOf(unit string) (bits float64, known bool) {
	// m[1] is the multiplier, such as "k" or "Mi", and m[2] is the rest, such as "bit" or "B/s".
	m := regexp.MustCompile(`^(?i:([kmg]i?)?)((?i:bits?|bytes?)(?:/s|/sec|ps)?|B(?:/s|/sec|ps)?|bps|b/s)$`).FindStringSubmatch(unit)
	if m == nil || (m[2] == "b/s" && m[1] == strings.ToLower(m[1])) { // mb/s is written for both
		return 0, false
	}
	bits = map[string]float64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30}[strings.ToLower(m[1])]
	name := strings.ToLower(m[2])
	capitalB := m[2][0] == 'B' && !strings.HasPrefix(name, "bit")
	if capitalB || strings.HasPrefix(name, "byte") {
		bits *= 8
	}
	return bits, true
}

// ParseBits is like Parse, but takes a number without a unit as bits per second.
func ParseBits(text string) (int, error) {
	r, err := Parse(text)
	if _, notBare := strconv.ParseFloat(text, 64); notBare == nil {
		r, err = Parse(text + "bit")
	}
	return int(min(int64(r), math.MaxInt)), err
}

// String formats r in kbit, mbit or gbit, with at most three decimals.
func (r Rate) String() string {
	v, unit := float64(r)/1e3, "kbit"
	switch {
	case r >= 1e9:
		v, unit = v/1e6, "gbit"
	case r >= 1e6:
		v, unit = v/1e3, "mbit"
	}
	return strconv.FormatFloat(math.Round(v*1e3)/1e3, 'f', -1, 64) + unit
}
