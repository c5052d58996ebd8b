// Package denylist matches content against lists in the compact denylist format (IPIP-383), and reloads them when
// their files change.
//
// Source: https://specs.ipfs.tech/compact-denylist-format/.
//
// Kubo's library, nopfs (May 2025), follows a list only as it grows, so it misses removed rules and replaced files.
// It also parses a followed list in the background, so the rules do not yet hold when the list is open.
//
// Invariant: a failure never lifts a denial. A list that cannot be read keeps its earlier rules, or fails Open.
//
// Read denylist.go first, then parse.go for the format and match.go for the lookups.
package denylist

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/beat"
)

// pollPeriod is how often the files are compared with the loaded lists. Polling also works on network file systems,
// and for the symbolic links by which Kubernetes replaces a ConfigMap.
const pollPeriod = time.Second

// ErrDenied means that a rule denies content. IPFS clients recognise these words.
var ErrDenied = errors.New("blocked and cannot be provided")

// Options say where the lists are.
type Options struct {
	// Folder holds lists named *.deny, also in subfolders. It need not exist. Default: none.
	Folder string
	// Paths are further lists, or folders of them, which must exist at Open. Default: none.
	Paths []string
	// Logger gets a record for each loaded list and for invalid lines. Required.
	Logger *slog.Logger
}

// Stats describes the loaded lists.
type Stats struct {
	Lists   int    `json:"lists"`   // loaded lists
	Rules   int    `json:"rules"`   // their rules
	Invalid int    `json:"invalid"` // lines that were skipped
	Stale   int    `json:"stale"`   // files and folders that cannot be read, and keep their earlier rules
	Matches uint64 `json:"matches"` // checks that ended in a denial
}

// Lists are the denylists of a node. The last matching rule of the last list decides. Its methods are safe for
// concurrent use, and a nil Lists denies nothing.
type Lists struct {
	o       Options
	loaded  atomic.Pointer[[]*list] // in order
	matches atomic.Uint64
	stale   atomic.Int64

	mu     sync.Mutex          // held during a reload; guards the following fields
	files  map[string][]string // by folder or path, as last listed
	broken map[string]string   // the last error by path, so that it is logged once
}

// Open loads the lists.
func Open(o Options) (*Lists, error) {
	l := &Lists{o: o, files: make(map[string][]string)}
	l.loaded.Store(new([]*list))
	for _, path := range o.Paths {
		if _, err := os.Stat(path); err != nil {
			return nil, fmt.Errorf("read denylist: %w", err)
		}
	}
	if _, failed := l.reload(); len(failed) > 0 {
		var errs []error
		for path, why := range failed {
			errs = append(errs, fmt.Errorf("read denylist %s: %s; correct or remove it", path, why))
		}
		return nil, errors.Join(errs...)
	}
	return l, nil
}

// Run reloads the lists until ctx ends, and calls changed when new rules are in force.
func (l *Lists) Run(ctx context.Context, changed func(context.Context)) error {
	if l.o.Folder == "" && len(l.o.Paths) == 0 {
		return nil
	}
	for beat.Wait(ctx, pollPeriod) {
		if l.Reload() {
			changed(ctx)
		}
	}
	return nil
}

// Reload reads the files that have changed, and reports whether there were any.
func (l *Lists) Reload() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed, failed := l.reload()
	for path, why := range failed {
		if l.broken[path] != why {
			l.o.Logger.Error("cannot read a denylist; its earlier rules stay in force", "path", path, "err", why)
		}
	}
	l.broken = failed
	l.stale.Store(int64(len(failed)))
	return changed
}

// reload returns the reasons for failures by path.
func (l *Lists) reload() (changed bool, failed map[string]string) {
	failed = make(map[string]string)
	before := *l.loaded.Load()
	var now []*list
	for _, source := range slices.Concat([]string{l.o.Folder}, l.o.Paths) {
		files, err := filesOf(source)
		noDefaultFolder := source == l.o.Folder && errors.Is(err, fs.ErrNotExist)
		if err == nil || noDefaultFolder {
			l.files[source] = files
		} else {
			failed[source] = err.Error()
		}
		for _, path := range l.files[source] {
			var old *list
			if i := slices.IndexFunc(before, func(x *list) bool { return x.path == path }); i >= 0 {
				old = before[i]
			}
			fresh, err := l.load(path, old)
			if err != nil {
				failed[path], fresh = err.Error(), old
			}
			if fresh != nil {
				now = append(now, fresh)
			}
		}
	}
	l.loaded.Store(&now)
	return !slices.Equal(before, now), failed
}

// Files returns the paths of the lists that the options name at this moment, in the order in which they apply.
func Files(o Options) ([]string, error) {
	all, err := filesOf(o.Folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list denylists: %w", err)
	}
	for _, source := range o.Paths {
		files, err := filesOf(source)
		if err != nil {
			return nil, fmt.Errorf("list denylists: %w", err)
		}
		all = append(all, files...)
	}
	return all, nil
}

// Files is the function Files for the options of l.
func (l *Lists) Files() ([]string, error) { return Files(l.o) }

// filesOf returns the lists below a folder in alphabetical order, or a path that is no folder.
func filesOf(source string) (files []string, err error) {
	if source == "" {
		return nil, nil
	}
	info, err := os.Stat(source)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{source}, nil
	}
	entries, err := os.ReadDir(source)
	for _, e := range entries {
		switch path := filepath.Join(source, e.Name()); {
		case isLitter(e.Name()):
		case e.IsDir(): // no symbolic link, so there is no cycle
			below, err := filesOf(path)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			files = append(files, below...)
		case strings.EqualFold(filepath.Ext(path), ".deny"):
			files = append(files, path)
		}
	}
	return files, err
}

// isLitter reports whether a name belongs to Emacs, macOS, Kubernetes, git or fsck.
func isLitter(name string) bool {
	return slices.Contains([]string{".#", "._", ".."}, name[:min(2, len(name))]) || name == ".git" || name == "lost+found"
}

// load returns old if the file is unchanged.
func (l *Lists) load(path string, old *list) (*list, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular(): // a pipe would block
		return nil, errors.New("not a regular file")
	case old != nil && os.SameFile(old.info, info) && old.info.Size() == info.Size() && old.info.ModTime().Equal(info.ModTime()):
		return old, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	fresh, err := parse(f)
	if err != nil {
		return nil, err
	}
	fresh.path, fresh.info = path, info
	if fresh.warned > 0 { // in the message, since a daemon's log holds back records that differ only in attributes
		l.o.Logger.Warn("check the denylist "+path+": "+strings.Join(fresh.warnings, "; "), "path", path, "lines", fresh.warned)
	}
	l.o.Logger.Info("loaded a denylist", "path", path, "rules", fresh.count)
	return fresh, nil
}

// Empty reports whether no list is loaded, which lets a caller skip the work of building paths.
func (l *Lists) Empty() bool { return l == nil || len(*l.loaded.Load()) == 0 }

// Stats returns the counters.
func (l *Lists) Stats() Stats {
	s := Stats{Stale: int(l.stale.Load()), Matches: l.matches.Load()}
	for _, x := range *l.loaded.Load() {
		s.Lists, s.Rules, s.Invalid = s.Lists+1, s.Rules+x.count, s.Invalid+x.invalid
	}
	return s
}

// Warnings lists the lines of the loaded lists that are skipped, or that may not have their intended
// effect.
func (l *Lists) Warnings() (warnings []string) {
	if l.Empty() {
		return nil
	}
	for _, x := range *l.loaded.Load() {
		for _, w := range x.warnings {
			warnings = append(warnings, x.path+": "+w)
		}
	}
	return warnings
}

// Denies reports whether a block is denied, under any version and codec of its CID. It does no I/O.
func (l *Lists) Denies(c cid.Cid) bool { return l.CheckPath(c, "") != nil }

// CheckPath returns an error matching ErrDenied if a path below root is denied. The path is not percent-encoded, and
// is empty for the block itself.
func (l *Lists) CheckPath(root cid.Cid, path string) error {
	if l.Empty() || !root.Defined() {
		return nil
	}
	return l.check(subjectOfCid(root), path)
}

// CheckName is CheckPath for an IPNS name or a DNSLink domain. A denied name has no paths, as a denied block has none.
func (l *Lists) CheckName(name, path string) error {
	if l.Empty() {
		return nil
	}
	s := subjectOfName(name)
	if err := l.check(s, ""); err != nil || path == "" {
		return err
	}
	return l.check(s, path)
}

func (l *Lists) check(s subject, path string) error {
	path = cleanPath(path)
	for _, x := range slices.Backward(*l.loaded.Load()) {
		switch r := x.match(s, path); {
		case r == noRule:
		case r.allows(), s.isEmpty():
			return nil
		default:
			l.matches.Add(1)
			// The rule's file and line go to the operator alone: the error may reach a stranger.
			l.o.Logger.Debug("denied content", "list", x.path, "line", r.line())
			return fmt.Errorf("%s is %w", strings.TrimSuffix(s.String()+"/"+path, "/"), ErrDenied)
		}
	}
	return nil
}
