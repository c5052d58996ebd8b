// Package ignore matches paths against gitignore(5) patterns.
//
// It reads .gitignore and .git/info/exclude, but not git's index or configuration: a tracked file that matches is
// excluded too. Unlike git, it follows a .gitignore that is a symbolic link, and accepts UTF-16.
//
// Git compares bytes. Here a pattern also excludes the names that look like a match, by the rule of package filename. A
// "!" pattern includes only its exact matches, so that rule never adds a file to what git would include.
//
// The gitignore package of go-git (v5.19) would publish files that git excludes: it matches with filepath.Match,
// which lacks [!a] and [[:digit:]], tries only the first match after "**", and skips unreadable pattern files.
//
// Invariant: an unreadable pattern file is an error, never an empty list.
package ignore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

const (
	gitName       = ".git"
	gitignoreName = ".gitignore"
)

// Options select the paths to exclude. The zero value excludes nothing.
type Options struct {
	// Exclude are patterns relative to the root. The last match decides, and overrides Git.
	Exclude []string
	// Git leaves out .git, and the matches of the files that git reads.
	Git bool
	// Report receives warnings about doubtful lines, and records the patterns that match. Default: none.
	Report *Report
	// Selects means that the patterns choose paths instead of excluding them. A "!" pattern then withholds files, and
	// so matches look-alike names too.
	Selects bool
	// IgnoresCase reports whether a folder ignores letter case. Default: filename.IgnoresCase.
	IgnoresCase func(dir string) bool

	root     string    // absolute; "" unless Rooted
	prefixes []string  // spellings of the root
	standing *Standing // or nil
}

// IsEmpty reports whether o leaves out nothing.
func (o Options) IsEmpty() bool {
	hasStanding := o.standing != nil && len(o.standing.exclude) > 0
	return !o.Git && len(o.Exclude) == 0 && !hasStanding
}

func (o Options) ignoresCase(dir string) bool {
	if o.IgnoresCase != nil {
		return o.IgnoresCase(dir)
	}
	return filename.IgnoresCase(dir)
}

// Check returns an error for the first malformed pattern.
func (o Options) Check() error {
	_, err := o.compile()
	return err
}

// Rooted returns o for the root that the user typed as path. A pattern may then also begin with "./", or
// with the root's path, as a shell completes it.
func (o Options) Rooted(path string) Options {
	o.prefixes = []string{".", filepath.Clean(path), "./" + filepath.Clean(path)}
	if abs, err := filepath.Abs(path); err == nil {
		o.root = abs
		o.prefixes = append(o.prefixes, abs)
		if onWindows {
			return o.rootedOnWindows(abs)
		}
	}
	return o
}

// readings returns the interpretations of a pattern of Exclude: the pattern itself and, if it begins with a spelling of
// the root, the rest as a path from the root. For the root "photos", "photos/raw" also means "/raw".
func (o Options) readings(typed string) []string {
	whole := fold(unquoted(typed))
	body, negated := strings.CutPrefix(whole, "!")
	readings := []string{whole}
	for _, prefix := range o.prefixes {
		prefix = strings.TrimSuffix(fold(prefix), "/") + "/"
		names := strings.SplitAfterN(body, "/", strings.Count(prefix, "/")+1)
		rest := names[len(names)-1]
		head := strings.TrimSuffix(body, rest)

		takesLookalikes := !negated || o.Selects
		isRoot := head == prefix || (takesLookalikes && o.looksLikeRoot(head, prefix))
		if isRoot && rest != "" {
			readings = append(readings, strings.TrimSuffix(whole, body)+"/"+rest)
		}
	}
	return withPlainBrackets(readings)
}

// looksLikeRoot compares the beginning of a pattern with a spelling of the root.
func (o Options) looksLikeRoot(head, root string) bool {
	if filename.Key(head) == filename.Key(root) {
		return true
	}
	return filename.Fold(head) == filename.Fold(root) && o.ignoresCase(filepath.Dir(o.root))
}

// Readings returns patterns that mean the same as Exclude, however the root is typed and wherever it moves.
func (o Options) Readings() (patterns []string) {
	for _, typed := range o.Exclude {
		patterns = append(patterns, o.readings(typed)...)
	}
	return patterns
}

// compile returns the standing patterns, and the readings of Exclude.
func (o Options) compile() (patterns []pattern, _ error) {
	if o.standing != nil {
		patterns = compileValid(o.standing.exclude)
	}
	for _, typed := range o.Exclude {
		for _, text := range o.readings(typed) {
			p, err := compile(text)
			if err != nil {
				return nil, fmt.Errorf("pattern %q: %w", text, err)
			}
			p.typed = typed
			patterns = append(patterns, p)
		}
	}
	return patterns, nil
}

// compileValid compiles lines that have compiled before.
func compileValid(lines []string) (patterns []pattern) {
	for _, line := range lines {
		if p, err := compile(line); err == nil {
			patterns = append(patterns, p)
		}
	}
	return patterns
}

// list is the patterns of one source.
type list struct {
	depth    int // how many names of a path lead to the folder that they are relative to
	patterns []pattern
}

// Rules are the patterns in force in one folder. The zero value leaves out nothing.
type Rules struct {
	o       Options
	root    string // without links; only with Options.Git
	dir     string
	names   []name // the path of dir, from the top of the repository or else from the root
	exclude list
	git     pattern // matches gitName
	files   []list  // in rising precedence

	// ignoresCase reports whether dir or a folder on its path ignores letter case. It probes each disk once, and only
	// when a match depends on the answer.
	ignoresCase func() bool
}

// Open returns the rules for the entries of the folder root. Within a repository, the
// files of its parents apply too. The root itself is never excluded.
func Open(root string, o Options) (r Rules, err error) {
	top := root
	r = Rules{o: o, dir: top, ignoresCase: sync.OnceValue(func() bool { return o.ignoresCase(top) })}

	// Git's rules accumulate from the top of the repository, so start there and descend to the root.
	if o.Git {
		if root, err = realPath(root); err != nil {
			return r, err
		}
		r.git, _ = compile(gitName) // it is valid

		var below []string
		r.root = root
		r.dir, below = repositoryOf(root)
		// If the repository has lost its .git, still start at the highest folder that has had patterns.
		for len(below) < o.standing.height() && r.dir != filepath.Dir(r.dir) {
			r.dir, below = filepath.Dir(r.dir), slices.Insert(below, 0, filepath.Base(r.dir))
		}

		top = r.dir
		if r, err = r.load(); err != nil {
			return r, err
		}
		for _, name := range below {
			if r, err = r.Enter(name); err != nil {
				return r, err
			}
		}
	}

	r.exclude.depth = len(r.names)
	r.exclude.patterns, err = o.compile()
	return r, err
}

// realPath returns the absolute path without symbolic links, whose parents are those that git sees.
func realPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = here + string(filepath.Separator) + path // Join would take ".." from a link in $PWD
	}
	return filepath.EvalSymlinks(path)
}

// repositoryOf returns the top of the repository that dir is in, or else dir, and the names from there to dir.
func repositoryOf(dir string) (top string, below []string) {
	for top = dir; gitFolder(top) == ""; top = filepath.Dir(top) {
		if top == filepath.Dir(top) {
			return dir, nil
		}
		below = append(below, filepath.Base(top))
	}
	slices.Reverse(below)
	return top, below
}

// Enter returns the rules for the entries of the subfolder name.
func (r Rules) Enter(name string) (Rules, error) {
	r.dir = filepath.Join(r.dir, name)
	r.names = r.pathTo(name)
	if above, o, dir := r.ignoresCase, r.o, r.dir; above != nil {
		r.ignoresCase = sync.OnceValue(func() bool { return above() || o.ignoresCase(dir) })
	}

	if !r.o.Git {
		return r, nil
	}
	return r.load()
}

// load adds the ignore files of r's own folder.
func (r Rules) load() (Rules, error) {
	infoFile := "" // which reads as empty
	if git := gitFolder(r.dir); git != "" {
		r.files = nil // those of an outer repository end here
		infoFile = filepath.Join(git, "info", "exclude")
	}
	r, err := r.loadFile(".git/info/exclude", infoFile)
	if err != nil {
		return r, err
	}
	return r.loadFile(gitignoreName, filepath.Join(r.dir, gitignoreName))
}

// loadFile adds the patterns in file. name is its path from r's folder, under which the standing exclusions record it.
func (r Rules) loadFile(name, file string) (Rules, error) {
	lines, err := readLines(file, r.o.Report)
	if err != nil {
		return r, err
	}
	if r.o.standing != nil {
		at, _ := filepath.Rel(r.root, filepath.Join(r.dir, name)) // both are absolute
		lines = r.o.standing.merge(filepath.ToSlash(at), lines, r.o.Report)
	}
	if len(lines) > 0 {
		r.files = append(slices.Clip(r.files), list{len(r.names), compileValid(lines)})
	}
	return r, nil
}

func (r Rules) pathTo(entry string) []name { return append(slices.Clip(r.names), spell(entry)) }

// Excludes reports whether the entry name is left out, with all that is below it. A symbolic link is no dir.
func (r Rules) Excludes(name string, dir bool) bool { return r.excludes(name, dir, alike) }

// ExcludesExactly is Excludes for patterns that are compared byte by byte, as by git. It reads no disk.
func (r Rules) ExcludesExactly(name string, dir bool) bool { return r.excludes(name, dir, exact) }

// DependOn reports whether a change of the entry name may change the rules.
func (r Rules) DependOn(name string) bool {
	folded := filename.Fold(name)
	return r.o.Git && (folded == gitName || folded == gitignoreName)
}

// A comparison says which names a pattern matches.
type comparison int

const (
	exact comparison = iota
	alike            // as people see them
)

// excludes asks the sources in order of precedence: Options.Exclude, the name .git, and the ignore files from the
// innermost outwards. The first source with a match decides, by its last matching pattern.
func (r Rules) excludes(entry string, dir bool, how comparison) bool {
	if r.o.IsEmpty() {
		return false
	}

	path := r.pathTo(entry)
	matches := func(p *pattern, depth int) bool {
		// A pattern that adds files to what is sent must match exactly, so that a look-alike is never leaked.
		widens := p.negated && !r.o.Selects
		if how == exact || widens {
			return p.matchesExactly(path[depth:], dir)
		}
		return p.matchesAlike(path[depth:], dir, r.ignoresCase)
	}
	decide := func(l list) (excluded, matched bool) {
		for i := len(l.patterns) - 1; i >= 0; i-- {
			if p := &l.patterns[i]; matches(p, l.depth) {
				return !p.negated, true
			}
		}
		return false, false
	}

	if excluded, matched := decide(r.exclude); matched {
		r.o.Report.match(r.exclude.patterns, func(p *pattern) bool { return matches(p, r.exclude.depth) })
		return excluded
	}
	if r.o.Git && matches(&r.git, len(r.names)) {
		return true
	}
	for _, l := range slices.Backward(r.files) {
		if excluded, matched := decide(l); matched {
			return excluded
		}
	}
	return false
}

// Names reports whether the user asks for the entry name, by a "!" pattern of Options.Exclude. One with a wildcard
// that takes back an exclusion does not count: in '*' '!*.json' it is there to choose other files.
func (r Rules) Names(name string, dir bool) (named bool) {
	path := r.pathTo(name)[r.exclude.depth:]
	wasExcluded := false
	for i := range r.exclude.patterns {
		switch p := &r.exclude.patterns[i]; {
		case !p.negated && p.matchesAlike(path, dir, r.ignoresCase):
			named, wasExcluded = false, true
		case p.negated && p.matchesExactly(path, dir):
			named = named || !wasExcluded || p.bytes.endsLiterally()
		}
	}
	return named
}
