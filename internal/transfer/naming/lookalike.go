package naming

import (
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Spellings are the names in a folder that are not ASCII, by their filename.Key.
type Spellings map[string][]string

// SpellingsIn lists the spellings of a folder.
func SpellingsIn(dir string) (s Spellings) {
	for _, name := range outdir.NamesIn(dir, 0) {
		if filename.IsASCII(name) || IsUnfinished(name, unixfs.TypeFile) {
			continue
		}
		if s == nil {
			s = make(Spellings)
		}
		key := filename.Key(name)
		s[key] = append(s[key], name)
	}
	return s
}

// Forms returns the Unicode forms of a name. A disk that ignores letter case finds them in any case.
func Forms(name string) []string {
	return slices.Compact([]string{filename.Key(name), name, norm.NFD.String(name)})
}

// Choose returns a name if it exists, or else the first one that exists and looks like it, or else the name again.
func (s Spellings) Choose(name string, exists func(name string) bool) string {
	listed := s[filename.Key(name)]
	if (filename.IsASCII(name) && listed == nil) || exists(name) {
		return name
	}

	for _, other := range append(Forms(name), slices.Sorted(slices.Values(listed))...) {
		if other != name && Check(other) == nil && exists(other) {
			return other
		}
	}
	return name
}

// SpelledIn returns a name as the folder dir spells it.
func SpelledIn(dir, name string) string {
	return SpellingsIn(dir).Choose(name, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}
