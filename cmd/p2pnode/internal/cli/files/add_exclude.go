package files

import (
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
)

// contentFlags choose the files that add and share take, and what they record of them.
type contentFlags struct {
	mode, mtime bool
	dereference bool
	ignore      ignore.Options
}

func (c *contentFlags) register(f *pflag.FlagSet) {
	c.ignore.Report = new(ignore.Report)
	f.BoolVar(&c.mode, "preserve-mode", false, "record all file permissions")
	f.BoolVar(&c.mtime, "preserve-mtime", false, "record modification times")
	f.BoolVar(&c.dereference, "dereference", false, "store the targets of the symbolic links in a directory, except secrets, in place of the links")
	f.StringArrayVar(&c.ignore.Exclude, "exclude", nil, "skip paths that match a .gitignore-style `pattern`, such as '*.log'; '!NAME' includes one, even a secret; repeatable")
	f.BoolVar(&c.ignore.Git, "gitignore", false, "skip .git and paths that match .gitignore files or .git/info/exclude")
}

// choose checks the arguments, and returns those that are not excluded. The rules apply to the paths
// themselves only if there are several, as a shell's * makes them.
func (a *app) choose(args []string, o ignore.Options) (chosen, excluded []string, err error) {
	if err := o.Check(); err != nil {
		return nil, nil, env.Usage("invalid --exclude: %v", err)
	}
	o.Report.Warn = func(message string) { a.Warn("%s", message) }
	excludesNothing := !o.Git && len(o.Exclude) == 0
	if len(args) == 1 || excludesNothing {
		return args, nil, nil
	}
	for _, arg := range args {
		out := false
		if base := filepath.Base(arg); arg != "-" && base != "." && base != ".." {
			if out, err = scan.Excluded(arg, o); err != nil {
				return nil, nil, err
			}
		}
		if out {
			excluded = append(excluded, arg)
		} else {
			chosen = append(chosen, arg)
		}
	}
	if len(chosen) == 0 {
		return nil, nil, env.Usage("every PATH is excluded: %s", env.FirstFew(excluded))
	}
	return chosen, excluded, nil
}

// noteExcluded sums up the effect of the rules, so that a mistyped pattern shows.
func (a *app) noteExcluded(excluded []string, o ignore.Options) {
	if len(excluded) > 0 {
		a.Note("excluded %s: %s", env.Count(len(excluded), "path"), env.FirstFew(shortPaths(excluded)))
	}
	for _, pattern := range o.Report.Unmatched(o.Exclude) {
		a.Warn("--exclude '%s' matched nothing", pattern)
	}
}

// shortPaths makes the paths below the current folder relative.
func shortPaths(paths []string) []string {
	here, _ := filepath.Abs(".") // without it, the paths stay as they are
	short := slices.Clone(paths)
	for i, path := range paths {
		if rel, err := filepath.Rel(here, path); err == nil && filepath.IsLocal(rel) {
			short[i] = rel
		}
	}
	return short
}
