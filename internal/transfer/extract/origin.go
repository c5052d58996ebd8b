package extract

import (
	"io/fs"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// An Origin says where the bytes of a file at the target came from. A sender can name any CID, so reusing a file that
// it has not sent must not let it fetch that file.
type Origin uint8

// The origins, by rising trust. A History stores their numbers.
const (
	foreign  Origin = iota // no download has delivered the file. It is compared only with the entry at its path.
	adopted                // a download has delivered it, with bytes of a foreign file. It is reused, and not served.
	received               // it has no bytes of a foreign file, unless the user has agreed to seed them
	known                  // nor any of the node's private blocks, so its sender may have them all. It is matched finely.
)

// A provenance tells the origins of the files at the target.
type provenance interface {
	// inspect returns the version and the origin of a file or link.
	inspect(at string, p outdir.Place, info fs.FileInfo) (Version, Origin)
	// lists reports, without reading it, whether the file at a path may be other than foreign.
	lists(at string) bool
	// needsSum reports whether an older copy that turns out to be the entry is recorded by its checksum.
	needsSum(e assemble.Entry, info fs.FileInfo) bool
}

// byHistory is the provenance of a plain download, which knows files by their fingerprints.
type byHistory struct {
	history *History
	buf     []byte
}

// inspect reads no large file.
func (h byHistory) inspect(at string, p outdir.Place, info fs.FileInfo) (Version, Origin) {
	v := VersionOf(at, info, 0)
	if len(h.history.Origins) > 0 && v.Size <= RereadSizeMax {
		v.Sum = Checksum(p, info, h.buf)
	}
	return v, h.history.Origins[v.fingerprint()]
}

func (h byHistory) lists(at string) bool { return h.history.Lists(at) }

func (h byHistory) needsSum(_ assemble.Entry, info fs.FileInfo) bool {
	return info.Size() <= RereadSizeMax
}

// byConsent is the provenance of a seed that the user has named.
type byConsent struct{ byHistory }

func (byConsent) inspect(at string, _ outdir.Place, info fs.FileInfo) (Version, Origin) {
	return VersionOf(at, info, 0), known
}

func (byConsent) lists(string) bool { return true }

// byPath is the provenance of a Revision, which knows files by their paths, from the index or from the journal.
type byPath struct {
	index *Index
	stage *stage
	buf   []byte
}

// inspect has the checksum confirm the index or the journal. It reads a large file only if its times have changed.
func (b byPath) inspect(at string, p outdir.Place, info fs.FileInfo) (Version, Origin) {
	v := VersionOf(at, info, 0)
	e, listed := b.index.entries[at], b.stage.versions[at]
	switch {
	case e == nil && len(listed) == 0:
		return v, foreign
	case e != nil && v.Size > RereadSizeMax && e.Version.Resembles(info) && e.Version.Changed == v.Changed:
		v.Sum = e.Version.Sum
	default:
		v.Sum = Checksum(p, info, b.buf)
	}

	switch {
	case v.Sum == 0:
		return v, foreign
	case e != nil && e.Version.Sum == v.Sum:
		return v, originOf(e.Private, !e.Sent)
	case slices.ContainsFunc(listed, func(l Version) bool { return l.Sum == v.Sum }): // by an interrupted attempt
		return v, originOf(b.stage.resumesPrivate, true)
	}
	return v, foreign
}

func (b byPath) lists(at string) bool { return b.index.entries[at] != nil }

func (byPath) needsSum(e assemble.Entry, info fs.FileInfo) bool {
	return e.Size == info.Size() || info.Size() <= block.SizeMax
}

// originOf returns the origin of a delivered file, by the flags of its assemble.Entry.
func originOf(private, unsent bool) Origin {
	switch {
	case private:
		return adopted
	case unsent:
		return received
	}
	return known
}

// withholds reports whether the bytes of a file must reach no peer.
func (u *update) withholds(o Origin) bool { return o < received && !u.o.SeedExisting }

// written returns the version that a step has left. Its sum is never read from the target, which the user may have
// changed.
func (u *update) written(s Step) Version {
	v, same := u.same[string(s.Path)]
	switch listed := u.stage.versions[s.At]; {
	case s.isDir():
		return Version{}
	case s.writes():
		v = listed[len(listed)-1] // prepare has listed the part
	case !s.isFile():
		v.Sum = linkSum(string(s.Target))
	case s.Size == 0:
		v.Sum = xxhash.Sum64(nil)
	case !same: // it was received, and then found equal to the file on disk
		if part, info, err := u.stage.Find(partOf(s.Path)); err == nil {
			v.Sum = Checksum(part, info, u.buf)
		}
	}

	// Only a large file is trusted by its times. They are read again, since a rename or chmod sets the change time.
	if v.Size > RereadSizeMax {
		if _, info, err := u.target.Find(s.At); err == nil && v.Resembles(info) {
			return VersionOf("", info, v.Sum)
		}
	}
	return Version{Sum: v.Sum}
}
