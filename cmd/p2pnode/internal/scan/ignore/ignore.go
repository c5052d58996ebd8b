// Package ignore matches paths against gitignore(5) patterns.
//
// It reads .gitignore and .git/info/exclude, but not git's index or configuration: a tracked file that matches is
// excluded too, and their matching is always case-sensitive. Unlike git, it follows a .gitignore that is a symbolic link,
// and accepts UTF-16.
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
)

const gitName = ".git"

// Options say what to leave out. The zero value leaves out nothing.
type Options struct {
	// Exclude are patterns relative to the root. The last match decides, and overrides Git.
	Exclude []string
	// Git leaves out .git, and the matches of the files that git reads.
	Git bool
	// Report is told of doubtful lines and of matches. Default: none.
	Report *Report

	prefixes []string  // spellings of the root
	standing *Standing // or nil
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
		o.prefixes = append(o.prefixes, abs)
		if onWindows {
			return o.rootedOnWindows(abs)
		}
	}
	return o
}

// readings returns a pattern of Exclude, followed by its readings without a prefix.
func (o Options) readings(typed string) []string {
	whole := fold(unquoted(typed))
	readings, body := []string{whole}, strings.TrimPrefix(whole, "!")
	for _, prefix := range o.prefixes {
		if rest, ok := strings.CutPrefix(body, strings.TrimSuffix(fold(prefix), "/")+"/"); ok && rest != "" {
			readings = append(readings, strings.TrimSuffix(whole, body)+"/"+rest)
		}
	}
	return withPlainBrackets(readings)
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

// decide reports whether a pattern matches, and whether the last one that does excludes the path.
func (l list) decide(names []string, dir bool) (excluded, matched bool) {
	for i := len(l.patterns) - 1; i >= 0; i-- {
		if p := &l.patterns[i]; p.matches(names[l.depth:], dir) {
			return !p.negated, true
		}
	}
	return false, false
}

// Rules are the patterns in force in one folder. The zero value leaves out nothing.
type Rules struct {
	git     bool
	dir     string
	names   []string // the path of dir, from the top of the repository or else from the root
	report  *Report
	exclude list
	files   []list // in rising precedence

	standing *Standing // or nil
	root     string    // without links; only with git
}

// Open returns the rules for the entries of the folder root. Within a repository, the
// files of its parents apply too. The root itself is never excluded.
func Open(root string, o Options) (r Rules, err error) {
	r = Rules{git: o.Git, dir: root, report: o.Report, standing: o.standing}
	if o.Git {
		if root, err = realPath(root); err != nil {
			return r, err
		}
		var below []string
		r.root = root
		r.dir, below = repositoryOf(root)
		for len(below) < o.standing.height() && r.dir != filepath.Dir(r.dir) { // the repository has lost its .git
			r.dir, below = filepath.Dir(r.dir), slices.Insert(below, 0, filepath.Base(r.dir))
		}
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
	r.dir, r.names = filepath.Join(r.dir, name), append(slices.Clip(r.names), name)
	if !r.git {
		return r, nil
	}
	return r.load()
}

// load adds the files of r's own folder.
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
	return r.loadFile(".gitignore", filepath.Join(r.dir, ".gitignore"))
}

// loadFile adds the file that r's folder knows by a name.
func (r Rules) loadFile(name, file string) (Rules, error) {
	lines, err := readLines(file, r.report)
	if err != nil {
		return r, err
	}
	if r.standing != nil {
		at, _ := filepath.Rel(r.root, filepath.Join(r.dir, name)) // both are absolute
		lines = r.standing.merge(filepath.ToSlash(at), lines, r.report)
	}
	if len(lines) > 0 {
		r.files = append(slices.Clip(r.files), list{len(r.names), compileValid(lines)})
	}
	return r, nil
}

// Excludes reports whether the entry name is left out, with all that is below it. A symbolic link is no dir.
func (r Rules) Excludes(name string, dir bool) bool {
	names := append(slices.Clip(r.names), name)
	if excluded, matched := r.exclude.decide(names, dir); matched {
		r.report.match(r.exclude, names, dir)
		return excluded
	}
	if r.git && name == gitName {
		return true
	}
	for _, l := range slices.Backward(r.files) {
		if excluded, matched := l.decide(names, dir); matched {
			return excluded
		}
	}
	return false
}
