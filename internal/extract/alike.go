package extract

import (
	"crypto/rand"
	"os"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// Volumes of macOS and Windows, and some of network storage, take names for one that
// differ in case, or in how an accent is written. What a directory keeps under two such
// names cannot both be there: the first stays, and the others are left out and named.

// spelling says which differences between names a folder does not see.
type spelling struct {
	noCase    bool // "A" is "a"
	noAccents bool // "é" in one rune is "é" in two
}

// anySpelling ignores every difference that some volume ignores.
func anySpelling() spelling { return spelling{noCase: true, noAccents: true} }

// keying is the spelling by which the names of f are kept.
func (f *folder) keying() spelling {
	if f.spelling == nil {
		return anySpelling()
	}
	return *f.spelling
}

// holds reports whether an earlier entry of f may have the place of name.
func (f *folder) holds(name string) bool {
	_, found := f.names[f.keying().key(name)]
	return found
}

// key is the same for names that are one where the spelling is that.
func (s spelling) key(name string) string {
	if s.noAccents {
		name = norm.NFD.String(name)
	}
	if s.noCase {
		name = strings.ToLower(strings.ToUpper(name))
	}
	return name
}

// spellingOf asks a folder, by a file that is there for a moment.
func spellingOf(root *os.Root) (s spelling, err error) {
	name := outfile.TempPrefix + "a\u00e9" + rand.Text()
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return s, err
	}
	f.Close()
	defer root.Remove(name)
	_, errCase := root.Lstat(strings.ToUpper(outfile.TempPrefix) + strings.TrimPrefix(name, outfile.TempPrefix))
	_, errAccents := root.Lstat(norm.NFD.String(name))
	return spelling{noCase: errCase == nil, noAccents: errAccents == nil}, nil
}

// taken reports whether what is called name would take the place of another entry of the current
// folder. It fails on two entries of one name, which no directory has.
//
// The names of a folder are kept by keys. These are the same for all that any volume might take
// for one name, until there are two of a key: then the folder is asked.
func (x *extraction) taken(path, name string) (bool, error) {
	top := &x.folders[len(x.folders)-1]
	s := top.keying()
	other, found := top.names[s.key(name)]
	if found && other != name && top.spelling == nil {
		asked, err := x.spellingOf(top.root)
		if err != nil {
			return false, err
		}
		s, top.spelling = asked, &asked
		keyed := make(map[string]string, len(top.names))
		for _, n := range top.names {
			keyed[s.key(n)] = n
		}
		top.names = keyed
		other, found = top.names[s.key(name)]
	}
	if found && other == name {
		return false, &NameError{Path: path, What: "duplicate entry name"}
	}
	if !found {
		top.names[s.key(name)] = name
	}
	return found, nil
}
