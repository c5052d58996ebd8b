package extract

import (
	"encoding/binary"
	"io/fs"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// historySpare is how many files a History may list beyond four times those of the newest tree. Then it is cleared.
const historySpare = 10_000

// A History lists the files that one sender has delivered to one folder. It holds no names. Its caller stores it with
// package gob. The zero value lists nothing, so every file counts as the user's.
type History struct {
	// Origins says by fingerprint whose bytes a file has, under whatever name.
	Origins map[uint64]Origin
	// Paths has the latest delivery to each path, by the path's hash. Only such a file is replaced.
	Paths map[uint64]Delivery
	// Pathless means that release 0.6 or an earlier one has written Origins, which then stands in for Paths.
	Pathless bool
}

// A Delivery is a file, folder or link as a download has left it.
type Delivery struct {
	Fingerprint uint64
	Folder      bool
	Mode        fs.FileMode // that the sender has recorded, or 0
	Lone        bool        // it came as a single file, so no tree can drop it
}

// fingerprint identifies a small file by its checksum, and a large one by its size and times. 0 is unknown.
func (v Version) fingerprint() uint64 {
	if v.Size <= RereadSizeMax {
		return v.Sum
	}
	text, _ := binary.Append(nil, binary.BigEndian, []int64{v.Size, v.ModTime, v.Changed}) // these types cannot fail
	return xxhash.Sum64(text)
}

func (h *History) deliveryAt(at string) (d Delivery, found bool) {
	d, found = h.Paths[xxhash.Sum64String(at)]
	return d, found
}

// Lists reports whether the sender has ever delivered to a path.
func (h *History) Lists(at string) bool {
	_, found := h.deliveryAt(at)
	return found
}

// delivered reports whether the sender has delivered a version to a path.
func (h *History) delivered(at string, v Version) bool {
	if d, found := h.deliveryAt(at); found {
		return !d.Folder && d.Fingerprint == v.fingerprint()
	}
	return h.Pathless && h.Origins[v.fingerprint()] != foreign
}

// remember adds the files of a finished download to the history. The strays stay in it, for a later deletion.
func (u *update) remember(steps []Step, strays []stray) {
	h := u.history
	old := *h
	isTree := u.target.lone == "" // a single file says nothing about the rest of its folder
	if isTree && max(len(h.Origins), len(h.Paths)) > 4*(len(steps)+len(strays))+historySpare {
		*h = History{}
	}
	if !isTree && len(h.Origins) > 4*len(h.Paths)+historySpare {
		h.Origins, h.Pathless = nil, false
	}
	if h.Origins == nil {
		h.Origins = make(map[uint64]Origin)
	}
	if h.Paths == nil {
		h.Paths = make(map[uint64]Delivery)
	}

	for _, s := range strays {
		h.Paths[xxhash.Sum64String(s.at)], _ = old.deliveryAt(s.at)
	}
	for _, s := range steps {
		if !s.Delivers() {
			continue
		}
		if s.isDir() {
			h.Paths[xxhash.Sum64String(s.At)] = Delivery{Folder: true, Mode: s.Mode}
			continue
		}
		v := u.written(s)
		key := v.fingerprint()
		if key == 0 {
			continue
		}
		if u.isSenders(s, v, &old) {
			last, found := old.deliveryAt(s.At)
			h.Paths[xxhash.Sum64String(s.At)] = Delivery{Fingerprint: key, Mode: s.Mode, Lone: !isTree && (!found || last.Lone)}
		}
		if isTree || !h.Pathless { // there an origin would let the sender replace the file's copies
			h.Origins[key] = max(h.Origins[key], originOf(s.Private, s.Unsent))
		}
	}
	h.Pathless = h.Pathless && !isTree
}

// isSenders reports whether the version that a step has left is the sender's to replace. A file of the user's does not
// become so by equalling its entry: a sender could otherwise name a CID that it lacks, and then destroy that file.
func (u *update) isSenders(s Step, v Version, h *History) bool {
	if s.writes() || u.o.Existing == Replace {
		return true
	}
	if compared, ok := u.same[string(s.Path)]; ok && compared.Size > RereadSizeMax {
		v = compared // a chmod has changed its fingerprint since
	}

	// An interrupted attempt may have written it.
	isListed := func(l Version) bool {
		if v.Size > RereadSizeMax {
			return l.Size == v.Size && l.ModTime == v.ModTime
		}
		return l.Sum == v.Sum
	}
	return h.delivered(s.At, v) || slices.ContainsFunc(u.stage.versions[s.At], isListed)
}
