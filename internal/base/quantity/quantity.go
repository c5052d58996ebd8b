// Package quantity parses numbers, sizes and durations, with a decimal point or a decimal comma.
//
// Invariant: an ambiguous number, such as 1,500, is rejected.
package quantity

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
)

// ErrAmbiguous means a comma that may separate thousands as well as decimals.
var ErrAmbiguous = errors.New("ambiguous comma")

// Split returns the number at the start of text and the unit after it, which may be empty. The number is
// finite and not negative. A single point is always a decimal point.
func Split(text string) (n float64, unit string, err error) {
	text = strings.TrimSpace(text)
	at := strings.LastIndexAny(text, "0123456789.") + 1
	plain, err := plainNumber(text[:at])
	if err != nil {
		return 0, "", err
	}
	n, err = strconv.ParseFloat(plain, 64)
	if err != nil || n < 0 {
		return 0, "", fmt.Errorf("%q is not a number of 0 or more", text[:at])
	}
	return n, strings.TrimSpace(text[at:]), nil
}

// plainNumber removes the separators of thousands, and makes a decimal comma a point.
func plainNumber(number string) (string, error) {
	number = strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || r == '\'' || r == '’' || r == '_' {
			return ' '
		}
		return r
	}, number)

	// 1,500 is 1500 in English and 1.5 in German.
	if regexp.MustCompile(`^[1-9]\d{0,2},\d{3}$`).MatchString(number) {
		return "", fmt.Errorf("%w: write %s or %s", ErrAmbiguous,
			strings.Replace(number, ",", "", 1), strings.TrimSuffix(strings.TrimRight(strings.Replace(number, ",", ".", 1), "0"), "."))
	}

	// The styles are 1 234,5 and 1,234.5 and 1.234,5. In the last, a single point without a comma stays a decimal
	// point.
	for _, style := range []struct{ pattern, thousands string }{
		{`( \d{3})+([.,]\d+)?`, " "},
		{`(,\d{3})+(\.\d+)?`, ","},
		{`(\.\d{3})+(\.\d{3}|,\d+)`, "."},
	} {
		if regexp.MustCompile(`^[1-9]\d{0,2}` + style.pattern + `$`).MatchString(number) {
			number = strings.ReplaceAll(number, style.thousands, "")
			break
		}
	}
	return strings.Replace(number, ",", ".", 1), nil
}

// Size returns the bytes in a size such as 4096, 50GB, 1,5 GB or 2GiB. The unit's case does not matter.
func Size(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 { // exact beyond 2^53
		return n, nil
	}
	n, unit, err := Split(text)
	if errors.Is(err, ErrAmbiguous) {
		return 0, fmt.Errorf("%q: %w", text, err)
	}
	each, unknown := humanize.ParseBytes("1 " + unit)
	bytes := n * float64(each)
	partOfByte := bytes != math.Trunc(bytes) && (each == 1 || bytes < 1)
	if err != nil || unknown != nil || strings.Contains(unit, ",") || partOfByte || bytes >= math.MaxInt64 {
		return 0, fmt.Errorf("%q is not a size such as 50GB", text)
	}
	return int64(math.Round(bytes)), nil
}
