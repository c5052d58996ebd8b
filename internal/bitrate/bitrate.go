// Package bitrate parses and formats transfer rates such as 20mbit or 2.5MB.
package bitrate

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// A Rate is a number of bits per second.
type Rate int64

// rateMax is a terabyte per second; anything faster is a typo.
const rateMax = 8e12

// FromBytes returns the rate of n bytes per second.
func FromBytes(n int64) Rate { return Rate(n * 8) }

// Bytes returns r in bytes per second.
func (r Rate) Bytes() int64 { return int64(r) / 8 }

// Parse parses 0, or a number followed by a unit and an optional "/s". The units are
// bit, kbit, mbit and gbit in any case, and kB, MB, GB, KiB, MiB and GiB. It rejects
// text that could mean either bits or bytes, such as 2mb or 2000.
func Parse(text string) (Rate, error) {
	if text == "0" {
		return 0, nil
	}
	at := strings.LastIndexAny(text, "0123456789.") + 1
	unit := strings.TrimSuffix(text[at:], "/s")
	if lower := strings.ToLower(unit); strings.HasSuffix(lower, "bit") {
		unit = lower
	}
	bits, known := map[string]float64{
		"bit": 1, "kbit": 1e3, "mbit": 1e6, "gbit": 1e9,
		"kB": 8e3, "MB": 8e6, "GB": 8e9, "KiB": 8 << 10, "MiB": 8 << 20, "GiB": 8 << 30,
	}[unit]
	v, err := strconv.ParseFloat(text[:at], 64)
	if err != nil || !known || v < 0 || v*bits > rateMax {
		return 0, fmt.Errorf("%q is not a rate such as 20mbit or 2.5MB, nor 0", text)
	}
	return Rate(v * bits), nil
}

// ParseBits is like Parse, but takes a number without a unit as bits per second.
func ParseBits(text string) (int, error) {
	r, err := Parse(text)
	if _, notBare := strconv.ParseFloat(text, 64); notBare == nil {
		r, err = Parse(text + "bit")
	}
	return int(r), err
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
