package denylist

import (
	"crypto/sha256"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
)

// A rule is a line's number, doubled, plus one if it is negated. So the later of two rules is the greater.
type rule uint32

const noRule rule = 0

func (r rule) allows() bool { return r&1 == 1 }
func (r rule) line() int    { return int(r >> 1) }

// A key is the start of a digest. Maps of keys hold no pointers, so the garbage collector skips them.
type key [16]byte

func keyOf(digest []byte) (k key) {
	copy(k[:], digest)
	return k
}

func hashOf(text string) key {
	digest := sha256.Sum256([]byte(text))
	return keyOf(digest[:])
}

// A function is the hash function of double-hashed rules.
type function struct {
	code   uint64
	length int // bytes
}

// list holds the rules of one file. It does not change after parse.
type list struct {
	path string
	info fs.FileInfo

	count, invalid int
	rootless       int      // rules of count that apply below every root
	warnings       []string // about lines
	warned         int      // also beyond warningsMax

	exact    map[key]rule     // by the hash of subject and path
	prefixes map[key]rule     // by the hash of subject and prefix
	lengths  map[string][]int // of each subject's prefixes
	modern   map[function]map[key]rule
	legacy   map[key]rule
}

// A subject is the start of a content path.
type subject struct {
	space  string  // "/ipfs/" or "/ipns/"
	cid    cid.Cid // undefined for a domain
	domain string
}

func subjectOfCid(c cid.Cid) subject { return subject{space: "/ipfs/", cid: c} }

// subjectOfName gives all spellings of a key, or of a domain, the same subject.
func subjectOfName(name string) subject {
	if c, err := cid.Decode(name); err == nil {
		return subject{space: "/ipns/", cid: cid.NewCidV1(cid.Libp2pKey, c.Hash())}
	}
	if id, err := peer.Decode(name); err == nil {
		return subject{space: "/ipns/", cid: peer.ToCid(id)}
	}
	return subject{space: "/ipns/", domain: strings.TrimRight(strings.ToLower(name), ".")}
}

func (s subject) String() string {
	if s.cid.Defined() {
		return s.space + s.cid.String()
	}
	return s.space + s.domain
}

// isEmpty reports whether the subject is an empty block, file, folder or record. Unrelated DAGs share these, and
// public lists have named them by accident.
func (s subject) isEmpty() bool {
	if s.space != "/ipfs/" {
		return false
	}
	empty := []string{"", "\x0a\x04\x08\x02\x18\x00", "\x0a\x02\x08\x01", "\xa0", "{}"} // raw, UnixFS twice, CBOR, JSON
	return slices.ContainsFunc(empty, func(data string) bool {
		c, err := s.cid.Prefix().Sum([]byte(data))
		return err == nil && c == s.cid
	})
}

// everyRoot is the id of rules that have only a path.
const everyRoot = "*/"

// id identifies the subject of a rule in clear text. A path may follow it without ambiguity: a multihash states its
// length, and a domain has no slash.
func (s subject) id() string {
	if s.cid.Defined() {
		return s.space + string(s.cid.Hash())
	}
	return "dns:" + s.domain + "/"
}

// cleanPath returns a path without empty or dot segments, and without slashes at its ends.
func cleanPath(p string) string {
	if p == "" {
		return ""
	}
	return path.Clean("/" + p)[1:]
}

// match returns the last rule for a clean path, or noRule.
func (x *list) match(s subject, path string) (last rule) {
	if x.rootless > 0 && path != "" {
		last = x.matchClear(everyRoot, path)
	}
	return max(last, x.matchClear(s.id(), path), x.matchModern(s, path), x.matchLegacy(s, path))
}

func (x *list) matchClear(id, path string) (last rule) {
	if len(x.exact)+len(x.prefixes) == 0 {
		return noRule
	}
	for _, n := range x.lengths[id] {
		if n <= len(path) {
			last = max(last, x.prefixes[hashOf(id+path[:n])])
		}
	}
	return max(last, x.exact[hashOf(id+path)])
}

// matchModern hashes MULTIHASH/PATH, with the multihash in base58, or /ipns/DOMAIN/PATH.
func (x *list) matchModern(s subject, path string) (last rule) {
	if len(x.modern) == 0 {
		return noRule
	}
	text := s.space + s.domain
	if s.cid.Defined() {
		text = s.cid.Hash().B58String()
	}
	if path != "" {
		text += "/" + path
	}
	for f, rules := range x.modern {
		if sum, err := multihash.Sum([]byte(text), f.code, f.length); err == nil { // parse has tried it
			last = max(last, rules[keyOf(sum[len(sum)-f.length:])])
		}
	}
	return last
}

// matchLegacy hashes CIDv1/PATH or DOMAIN/PATH. Such a rule hides its codec, so the usual ones are tried: a file that
// is denied as dag-pb could otherwise be fetched as a raw block.
func (x *list) matchLegacy(s subject, path string) (last rule) {
	switch {
	case len(x.legacy) == 0:
		return noRule
	case !s.cid.Defined():
		return x.legacy[hashOf(s.domain+"/"+path)]
	}
	codecs := []uint64{cid.DagProtobuf, cid.Raw, cid.DagCBOR, cid.DagJSON}
	if own := s.cid.Type(); !slices.Contains(codecs, own) {
		codecs = append(codecs, own)
	}
	hash := s.cid.Hash()
	for _, codec := range codecs {
		last = max(last, x.legacy[hashOf(cid.NewCidV1(codec, hash).String()+"/"+path)])
	}
	return last
}
