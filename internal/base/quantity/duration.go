package quantity

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// Duration returns the time in a text such as 30s, 7d, 1w2d12h, 1,5h or "2 weeks". It takes all that
// time.ParseDuration takes. A day is 24 hours; months and years have no fixed length, and are refused.
func Duration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}

	// Add up the terms, each a number and a unit.
	malformed := fmt.Errorf("%q is not a duration such as 30s, 12h, 7d or 1w2d (units: s, m, h, d, w)", text)
	term := regexp.MustCompile(`^([\d.,]+)[\s\pZ]*(\pL+),?[\s\pZ]*`)
	var sum time.Duration
	for rest := strings.TrimSpace(text); ; {
		m := term.FindStringSubmatch(rest)
		if m == nil {
			return 0, malformed
		}
		n, _, err := Split(m[1])
		if errors.Is(err, ErrAmbiguous) {
			return 0, fmt.Errorf("%q: %w", text, err)
		}
		unit := timeUnit(m[2])
		if err != nil || unit == 0 {
			return 0, malformed
		}

		if n*float64(unit) >= float64(math.MaxInt64-sum) {
			return 0, fmt.Errorf("%q is longer than 292 years", text)
		}
		sum += time.Duration(math.Round(n * float64(unit)))
		rest = rest[len(m[0]):]
		if rest == "" {
			return sum, nil
		}
	}
}

// timeUnit returns the length of a unit, or 0 if it is unknown.
func timeUnit(name string) time.Duration {
	if name == "M" { // a month to some programs, a minute to others
		return 0
	}
	switch strings.ToLower(name) {
	case "ms":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return 24 * time.Hour
	case "w", "week", "weeks":
		return 7 * 24 * time.Hour
	}
	return 0
}
