package fsrepo

import (
	"cmp"
	"os"
	"path/filepath"
)

// denylistSizeMax bounds a denylist, in bytes. That is 30 times a public list of 500,000 lines.
const denylistSizeMax = 1 << 30

// Denylist is a list that Kubo obeys.
type Denylist struct {
	Path string
	Name string // relative to its folder of lists
	Data []byte
	Err  error // why the list, or a folder of them, cannot be read
}

// Denylists returns the lists of the repo, of this user and of the system.
func (r *Repo) Denylists() (lists []Denylist) {
	user := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), os.Getenv("HOME")+"/.config")
	for _, dir := range []string{r.dir, filepath.Join(user, "ipfs"), "/etc/ipfs"} {
		lists = append(lists, denylistsBelow(filepath.Join(dir, "denylists"), "")...)
	}
	return lists
}

func denylistsBelow(dir, name string) (lists []Denylist) {
	entries, err := readDir(dir)
	if err != nil && !isAbsent(err) {
		return []Denylist{{Path: dir, Err: err}}
	}
	for _, e := range entries {
		l := Denylist{Path: filepath.Join(dir, e.Name()), Name: filepath.Join(name, e.Name())}
		if e.IsDir() {
			lists = append(lists, denylistsBelow(l.Path, l.Name)...)
		} else if filepath.Ext(l.Name) == ".deny" {
			l.Data, l.Err = readFile(l.Path, denylistSizeMax)
			lists = append(lists, l)
		}
	}
	return lists
}
