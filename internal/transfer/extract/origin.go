package extract

import (
	"encoding/binary"
	"io/fs"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// An Origin says where the bytes of a file at the target came from. A sender can name any CID, so reusing a file that
// it has not sent must not let it fetch that file.
type Origin uint8

// The origins, by rising trust. A History stores their numbers.
const (
	foreign  Origin = iota // no download has delivered the file. It is compared only with the entry at its path.
	adopted                // a download has delivered it, with bytes of a foreign file. It is reused, and not served.
	received               // all its bytes are from the network, or the user has agreed to seed them
)

// A History lists the files that earlier downloads have delivered to a target, by fingerprint. It holds no names.
type History map[uint64]Origin

// historySpare is how many files a History may list beyond four times those of the newest tree. Then it is cleared.
const historySpare = 10_000

// fingerprint identifies a small file by its checksum, and a large one by its size and times. 0 is unknown.
func (v version) fingerprint() uint64 {
	if v.Size <= rereadSizeMax {
		return v.Sum
	}
	text, _ := binary.Append(nil, binary.BigEndian, []int64{v.Size, v.ModTime, v.Changed}) // these types cannot fail
	return xxhash.Sum64(text)
}

// inspect returns the version and the origin of a file or link. It reads a large file only if a mirror has indexed it
// with other times.
func (u *update) inspect(at string, p place, info fs.FileInfo) (version, Origin) {
	v := versionOf(at, info, 0)

	// A plain download looks the file up in its history.
	if u.o.revision == nil {
		if len(u.o.History) > 0 && v.Size <= rereadSizeMax {
			v.Sum = checksum(p, info, u.buf)
		}
		return v, u.o.History[v.fingerprint()]
	}

	// A mirror knows its files by path, from the index or from the journal. The checksum must confirm either.
	e, listed := u.o.revision.index.Entries[at], u.stage.versions[at]
	switch {
	case e == nil && len(listed) == 0:
		return v, foreign
	case e != nil && v.Size > rereadSizeMax && e.Version.resembles(info) && e.Version.Changed == infile.ChangeTime(info).UnixNano():
		v.Sum = e.Version.Sum
	default:
		v.Sum = checksum(p, info, u.buf)
	}
	switch {
	case v.Sum == 0:
		return v, foreign
	case e != nil && e.Version.Sum == v.Sum:
		return v, originOf(e.Private)
	case slices.ContainsFunc(listed, func(l version) bool { return l.Sum == v.Sum }): // by an interrupted attempt
		return v, originOf(u.stage.resumesPrivate)
	}
	return v, foreign
}

func originOf(private bool) Origin {
	if private {
		return adopted
	}
	return received
}

// withholds reports whether the bytes of a file must reach no peer.
func (u *update) withholds(o Origin) bool { return o != received && !u.o.SeedExisting }

// remember adds the delivered files to the history.
func (u *update) remember(steps []step) {
	if len(u.o.History) > 4*len(steps)+historySpare {
		clear(u.o.History)
	}
	for _, s := range steps {
		if s.isDir() || s.action == keep || s.action == skip || s.action == missing {
			continue
		}
		if key := u.written(s).fingerprint(); key != 0 {
			u.o.History[key] = max(u.o.History[key], originOf(s.Private))
		}
	}
}
