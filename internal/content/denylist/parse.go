package denylist

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
	"go.yaml.in/yaml/v3"
	"golang.org/x/net/idna"

	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

const (
	// headerSizeMax and lineSizeMax are the format's limits, in bytes.
	headerSizeMax = 1 << 20
	lineSizeMax   = 2 << 20
	// linesMax bounds a list's memory to about 1 GB. Public lists have some 500,000 lines.
	linesMax = 20_000_000
	// functionsMax bounds the hash functions of one list, since every block is hashed with each.
	functionsMax = 8
	// tokenSizeMax bounds a CID, name or double hash in bytes: decoding base58 takes quadratic time.
	tokenSizeMax = 512
	// warningsMax bounds the lines of one list that are named. Further ones are counted.
	warningsMax = 20
	// negations begin an exception. The specification has the first, and Kubo takes all three.
	negations = "!+-"
)

// parse reads a list. It skips and counts invalid rules, as the format permits.
func parse(r io.Reader) (*list, error) {
	in := bufio.NewReaderSize(textfile.NewReader(r), headerSizeMax)
	n, err := skipHeader(in)
	if err != nil {
		return nil, err
	}

	x := &list{exact: make(map[key]rule), prefixes: make(map[key]rule), lengths: make(map[string][]int),
		modern: make(map[function]map[key]rule), legacy: make(map[key]rule)}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, lineSizeMax)
	lines.Split(splitLines)

	for lines.Scan() {
		n++
		if n > linesMax {
			return nil, fmt.Errorf("more than %d lines", linesMax)
		}
		item := strings.TrimFunc(lines.Text(), isBlank)
		if item == "" || item[0] == '#' {
			continue
		}
		if end := strings.IndexFunc(item, isBlank); end >= 0 {
			item = item[:end] // hints follow
		}

		if err := x.add(item, rule(n<<1)); err != nil {
			x.invalid++
			x.warn(n, "skipped: "+err.Error())
			continue
		}
		x.count++
		if err := textfile.Check(item); err != nil { // it applies, since names may have the same encoding
			x.warn(n, err.Error())
		}
	}

	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, fmt.Errorf("line %d is longer than %d bytes", n+1, lineSizeMax)
	case err != nil:
		return nil, err
	case x.count == x.rootless && x.invalid > 0: // such as an archive, or the error page of a download
		return nil, fmt.Errorf("no valid rule: %s", x.warnings[0])
	}
	if x.warned > warningsMax {
		x.warnings = append(x.warnings, fmt.Sprintf("and %d more lines", x.warned-warningsMax))
	}
	return x, nil
}

// Check returns the warnings about a list's lines, or the error with which Open would refuse it.
func Check(r io.Reader) (warnings []string, _ error) {
	x, err := parse(r)
	if err != nil {
		return nil, err
	}
	return x.warnings, nil
}

func (x *list) warn(line int, text string) {
	x.warned++
	if x.warned <= warningsMax {
		x.warnings = append(x.warnings, fmt.Sprintf("line %d: %s", line, text))
	}
}

// isBlank includes the byte order mark, which joined files have in the middle.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

// splitLines is bufio.ScanLines, but also ends a line at a lone carriage return.
func splitLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if i := bytes.IndexAny(data, "\r\n"); i >= 0 && data[i] == '\r' && i+1 < len(data) && data[i+1] != '\n' {
		return i + 1, data[:i], nil
	}
	return bufio.ScanLines(data, atEOF)
}

// skipHeader checks and discards the YAML header, if there is one, and returns its number of lines.
func skipHeader(in *bufio.Reader) (lines int, err error) {
	start, err := in.Peek(headerSizeMax)
	if err != nil && err != io.EOF {
		return 0, err
	}
	size, fields := 0, false
	for size < len(start) {
		advance, line, _ := splitLines(start[size:], true)
		lines++
		switch text := string(bytes.TrimSpace(line)); {
		case text == "---" && (fields || !startsWithField(start[size+advance:])): // YAML may also begin with it
			if err := checkHeader(start[:size]); err != nil {
				return 0, err
			}
			_, err := in.Discard(size + advance)
			return lines, err
		case !fields && strings.HasPrefix(strings.TrimLeft(text, negations), "/"):
			return 0, nil // rules come first, so a later --- belongs to a list that was appended
		case text != "" && text[0] != '#':
			fields = true
		}
		size += advance
	}
	return 0, nil
}

// startsWithField reports whether the first line of text looks like YAML, and not like a rule.
func startsWithField(text []byte) bool {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return len(line) > 0 && unicode.IsLetter(rune(line[0])) && bytes.Contains(line, []byte(":"))
}

func checkHeader(text []byte) error {
	var header struct {
		Version string `yaml:"version"`
	}
	if err := yaml.Unmarshal(text, &header); err != nil {
		return fmt.Errorf("invalid header: %w", err)
	}
	if header.Version != "" && header.Version != "1" {
		return fmt.Errorf("unsupported version %.20q: this program reads version 1", header.Version)
	}
	return nil
}

// add records an item as the rule r.
func (x *list) add(item string, r rule) error {
	if strings.Contains(negations, item[:1]) {
		item, r = item[1:], r|1
	}
	if hash, ok := strings.CutPrefix(item, "//"); ok {
		return x.addHash(hash, r)
	}
	if isRootless(item) {
		x.warn(r.line(), "no /ipfs/CID or /ipns/NAME, so it applies to this path below every root")
		err := x.addPath(everyRoot, item, r)
		if err == nil {
			x.rootless++
		}
		return err
	}
	s, rest, err := cutSubject(item)
	if err != nil {
		return err
	}
	if s.isEmpty() && !r.allows() {
		x.warn(r.line(), "skipped: the empty file, folder and record are never denied")
	}
	return x.addPath(s.id(), rest, r)
}

// isRootless reports whether an item is a path alone, such as login.html or wp-admin/*. Kubo takes any line for one,
// but here the words of an error page must stay invalid. In Kubo, /path matches nothing unless it ends in *.
func isRootless(item string) bool {
	if rest, ok := strings.CutPrefix(item, "/"); ok {
		space, _, _ := strings.Cut(rest, "/")
		return strings.HasSuffix(item, "*") && !isNamespace(space)
	}
	return strings.ContainsAny(strings.TrimRight(item, "."), "./*") && !strings.ContainsAny(item, "<>:\"\x00")
}

func isNamespace(name string) bool { return name == "ipfs" || name == "ipld" || name == "ipns" }

// addPath records a percent-encoded path below the subject id.
func (x *list) addPath(id, rest string, r rule) (err error) {
	if strings.Contains(rest, "+") { // a space to Kubo, and a plus sign to the specification
		_ = x.addPath(id, strings.ReplaceAll(rest, "+", " "), r) // the error recurs below
	}
	rest, isPrefix := strings.CutSuffix(rest, "*")
	if rest, err = url.PathUnescape(rest); err != nil {
		return errors.New("invalid percent-encoding: write % as %25")
	}
	path := cleanPath(rest)
	if !isPrefix {
		x.exact[hashOf(id+path)] = r
		return nil
	}
	if strings.HasSuffix("/"+rest, "/.") { // the start of hidden names, and no dot segment
		path = strings.TrimPrefix(path+"/.", "/")
	}
	x.prefixes[hashOf(id+path)] = r
	if !slices.Contains(x.lengths[id], len(path)) {
		x.lengths[id] = append(x.lengths[id], len(path))
	}
	return nil
}

// cutSubject splits /ipfs/CID/REST, its equal /ipld/CID/REST, or /ipns/NAME/REST.
func cutSubject(item string) (s subject, rest string, err error) {
	parts := append(strings.SplitN(item, "/", 4), "", "", "")
	name, rest := parts[2], parts[3]
	switch {
	case parts[0] != "" || !isNamespace(parts[1]) || name == "" || len(name) > tokenSizeMax:
		return s, "", errors.New("expected /ipfs/CID, /ipns/NAME or //HASH")
	case parts[1] == "ipns" && strings.Contains(name, "*"):
		return s, "", errors.New("a name takes no wildcard: write /ipns/NAME/*")
	case parts[1] == "ipns":
		if ascii, err := idna.Lookup.ToASCII(name); err == nil && strings.Contains(name, ".") {
			name = ascii
		}
		return subjectOfName(name), rest, nil
	}
	c, err := cid.Decode(name)
	if err != nil {
		hash, hashErr := multihash.FromB58String(name)
		if hashErr != nil {
			return s, "", fmt.Errorf("%.80q is not a CID", name)
		}
		c = cid.NewCidV1(cid.Raw, hash)
	}
	return subjectOfCid(c), rest, nil
}

// addHash records a double hash: SHA-256 in hex, or a multihash in base58. A text that is both counts as both.
func (x *list) addHash(text string, r rule) error {
	if len(text) > tokenSizeMax {
		return errors.New("the double hash is too long")
	}
	digest, err := hex.DecodeString(text)
	isLegacy := err == nil && len(digest) == sha256.Size
	if isLegacy {
		x.legacy[keyOf(digest)] = r
	}
	if err := x.addMultihash(text, r); err != nil && !isLegacy {
		return err
	}
	return nil
}

// addMultihash records a rule under a double hash in base58. The rules are grouped by hash function, because a lookup
// must hash its subject once with each; functionsMax bounds that cost.
func (x *list) addMultihash(text string, r rule) error {
	hash, err := multihash.FromB58String(text)
	if err != nil {
		return errors.New("a double hash is a multihash in base58, or SHA-256 in hex")
	}
	d, err := multihash.Decode(hash)
	if err != nil {
		return err
	}
	f := function{d.Code, d.Length}
	if x.modern[f] == nil {
		if _, err := multihash.Sum(nil, f.code, f.length); err != nil || f.length < len(key{}) {
			return fmt.Errorf("unsupported hash function %#x of %d bytes", f.code, f.length)
		}
		if len(x.modern) == functionsMax {
			return fmt.Errorf("more than %d hash functions", functionsMax)
		}
		x.modern[f] = make(map[key]rule)
	}
	x.modern[f][keyOf(d.Digest)] = r
	return nil
}
