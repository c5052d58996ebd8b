package scan

import (
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// Node is a file, link or folder of a watched tree. Versions of a tree share their unchanged nodes.
type Node struct {
	Name    string
	IsDir   bool
	Stamp   Stamp
	Device  uint64      // of a folder; 0 is unknown
	Mode    fs.FileMode // of a folder, as recorded
	Entries []*Node     // by name
	Cid     string      // "" until it is added
	Tsize   uint64

	// Hidden are the sorted names of a folder's excluded entries by which a database or a store is recognized.
	Hidden []string
	// Linked says that a file has further hard links.
	Linked bool
	// InMemory says that the stamp of a file may hide a write. Sum is then its checksum from just before its add.
	InMemory bool
	Sum      uint64
}

// A Stamp changes with every write to a file or folder. The zero Stamp matches none.
type Stamp struct {
	Size, ModTime, Changed int64
	Inode                  uint64
}

// stampOf is zero while another write could leave the times as they are.
func stampOf(info fs.FileInfo) Stamp {
	if infile.IsRecent(info) {
		return Stamp{}
	}
	s := Stamp{Size: info.Size(), ModTime: info.ModTime().UnixNano(), Changed: infile.ChangeTime(info).UnixNano()}
	if !s.isCoarse() {
		_, s.Inode = identityOf(info)
	}
	return s
}

// isCoarse reports whether the stamp seems to come from FAT or exFAT, whose clock ticks every 10 ms at best. Their
// inode numbers are not stable, and their folders may keep their times when an entry changes.
func (s Stamp) isCoarse() bool { return s.Changed%int64(10*time.Millisecond) == 0 }

func (s Stamp) matches(other Stamp) bool { return s == other && s != Stamp{} }

// Find returns an entry of n, or nil. n may be nil.
func (n *Node) Find(name string) *Node {
	if n == nil {
		return nil
	}
	if i, ok := n.search(name); ok {
		return n.Entries[i]
	}
	return nil
}

func (n *Node) search(name string) (i int, found bool) {
	return slices.BinarySearchFunc(n.Entries, name, func(e *Node, name string) int { return strings.Compare(e.Name, name) })
}

// has reports whether a folder has an entry or a hidden name. n may be nil.
func (n *Node) has(name string) bool { return n != nil && (n.Find(name) != nil || n.hides(name)) }

func (n *Node) hides(name string) bool {
	_, found := slices.BinarySearch(n.Hidden, name)
	return found
}

// Beyond yields n and the nodes below it, except those that the tree other shares. Each comes with the node that other
// has at the same path, or nil.
func (n *Node) Beyond(other *Node) iter.Seq2[*Node, *Node] {
	return func(yield func(*Node, *Node) bool) { n.beyond(other, yield) }
}

func (n *Node) beyond(other *Node, yield func(*Node, *Node) bool) bool {
	if n == nil || n == other {
		return true
	}
	return yield(n, other) &&
		!slices.ContainsFunc(n.Entries, func(e *Node) bool { return !e.beyond(other.Find(e.Name), yield) })
}

// Files counts the files and links from n down.
func (n *Node) Files() (count int) {
	for e := range n.Beyond(nil) {
		if !e.IsDir {
			count++
		}
	}
	return count
}

// likeness returns the size and modification time, by which a moved file is recognized.
func (n *Node) likeness() [2]int64 { return [2]int64{n.Stamp.Size, n.Stamp.ModTime} }

// PassedOver returns the topmost paths of n that last lacks although they, or files below them, have not changed since
// the given time. Files that have only moved do not count.
func (n *Node) PassedOver(last *Node, since time.Time) (paths []string) {
	known := make(map[[2]int64]bool)
	for e := range last.Beyond(n) {
		known[e.likeness()] = true
	}
	isOld := func(top *Node) bool {
		for e := range top.Beyond(nil) {
			if !e.IsDir && e.Stamp.Changed != 0 && e.Stamp.Changed < since.UnixNano() && !known[e.likeness()] {
				return true
			}
		}
		return false
	}

	var walk func(at string, n, last *Node)
	walk = func(at string, n, last *Node) {
		for _, e := range n.Entries {
			if was := last.Find(e.Name); was != nil && was != e {
				walk(path.Join(at, e.Name), e, was)
			} else if was == nil && isOld(e) {
				paths = append(paths, path.Join(at, e.Name))
			}
		}
	}
	walk("", n, last)
	return paths
}

// Dropped counts the files of last that n lacks. A file whose size and time appear elsewhere has only moved.
func (n *Node) Dropped(last *Node) (count int) {
	arrived := make(map[[2]int64]int)
	for e := range n.Beyond(last) {
		if !e.IsDir && e.Stamp != (Stamp{}) {
			arrived[e.likeness()]++
		}
	}
	for e, now := range last.Beyond(n) {
		if !e.IsDir && now == nil {
			arrived[e.likeness()]--
			if arrived[e.likeness()] < 0 {
				count++
			}
		}
	}
	return count
}

// Weight is Files without the journals of databases, which come and go.
func (n *Node) Weight() (count int) {
	if n == nil || !n.IsDir {
		return n.Files()
	}
	for _, e := range n.Entries {
		if !n.isJournal(e.Name) {
			count += e.Weight()
		}
	}
	return count
}

// Loss returns by how much the Weight of n is below that of last, so new files make up for deleted ones. A store that
// is in both counts as unchanged, since it compacts its own files.
func (n *Node) Loss(last *Node) (count int) {
	switch {
	case n == last || (n.isStore() && last.isStore()):
		return 0
	case n == nil || last == nil || !n.IsDir || !last.IsDir:
		return last.Weight() - n.Weight()
	}
	for _, name := range namesOf(n, last) {
		if !n.isJournal(name) && !last.isJournal(name) {
			count += n.Find(name).Loss(last.Find(name))
		}
	}
	return count
}

// add appends an entry. A nil entry is a name that the tree omits, so the next scan must list the folder again.
func (n *Node) add(e *Node) {
	if e == nil {
		n.Stamp = Stamp{}
	} else {
		n.Entries = append(n.Entries, e)
	}
}

// set replaces, adds or, if e is nil, removes an entry. If the names change, the next scan must list the folder again.
func (n *Node) set(name string, e *Node) {
	i, found := n.search(name)
	switch {
	case found && e != nil:
		n.Entries[i] = e
	case found:
		n.Entries = slices.Delete(n.Entries, i, i+1)
		n.Stamp = Stamp{}
	case e != nil:
		n.Entries = slices.Insert(n.Entries, i, e)
		n.Stamp = Stamp{}
	}
}

// Paths yields the paths of the files and links from n down. at is the path of n itself.
func (n *Node) Paths(at string) iter.Seq[string] {
	return func(yield func(string) bool) { n.paths(at, yield) }
}

func (n *Node) paths(at string, yield func(string) bool) bool {
	if !n.IsDir {
		return yield(at)
	}
	return !slices.ContainsFunc(n.Entries, func(e *Node) bool { return !e.paths(path.Join(at, e.Name), yield) })
}

func (n *Node) names() []string {
	names := make([]string, 0, len(n.Entries))
	for _, e := range n.Entries {
		names = append(names, e.Name)
	}
	return names
}
