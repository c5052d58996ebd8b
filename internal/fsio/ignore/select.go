package ignore

import (
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

// Select returns whether Exclude chooses a path of a tree that goes to the folder root: it or a folder above it matches.
// The journals of a chosen database are chosen too, since it may be corrupt without them.
func (o Options) Select(root string) (func(path string, dir bool) bool, error) {
	o.Selects = true
	top, err := Open(root, o)
	if err != nil {
		return nil, err
	}

	matches := func(path string, dir bool) bool {
		rules, names := top, strings.Split(path, "/")
		for i, name := range names {
			if rules.Excludes(name, dir || i < len(names)-1) {
				return true
			}
			rules, _ = rules.Enter(name) // it reads no file
		}
		return false
	}
	return func(path string, dir bool) bool {
		database, isJournal := filename.DatabaseOf(path)
		return matches(path, dir) || (isJournal && !dir && matches(database, false))
	}, nil
}

// A Selection is Options.Select in a form that can be sent to another process. The zero value chooses all.
type Selection struct {
	Patterns   []string
	IgnoreCase bool
}

// Compile returns the function of Options.Select, or nil if there are no patterns.
func (s Selection) Compile() (func(path string, dir bool) bool, error) {
	if len(s.Patterns) == 0 {
		return nil, nil
	}
	return Options{Exclude: s.Patterns, IgnoresCase: func(string) bool { return s.IgnoreCase }}.Select(".")
}
