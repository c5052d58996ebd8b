package env

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
)

// expandArguments makes a command and those below it do the work that the shells of Windows leave to each program.
func expandArguments(cmd *cobra.Command) {
	for _, below := range cmd.Commands() {
		expandArguments(below)
	}
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, typed []string) error {
			args, err := expand(cmd.Use, typed)
			if err == nil {
				err = errors.Join(cmd.ValidateArgs(args), repairFlags(cmd.Flags()))
			}
			if err != nil {
				return err
			}
			return run(cmd, args)
		}
	}
}

// expand converts each argument according to its placeholder in the command's usage: it repairs and globs a PATH, FILE
// or DIR, and turns the backslashes of CID\path into slashes. The last placeholder covers all further arguments.
func expand(usage string, typed []string) (args []string, _ error) {
	words := strings.Fields(usage)
	for i, arg := range typed {
		switch strings.Trim(words[min(i+1, len(words)-1)], "[]…|-") {
		case "PATH", "FILE", "DIR":
			path, err := repair(arg)
			if err != nil {
				return nil, err
			}
			paths, err := glob(path)
			if err != nil {
				return nil, err
			}
			if len(paths) == 0 {
				return nil, &fs.PathError{Op: "expand the wildcards of", Path: arg, Err: fs.ErrNotExist}
			}
			if len(paths) > 1 && !strings.Contains(usage, "…") {
				return nil, Usage("the wildcards of %s match %s: name one of them", arg, FirstFew(paths))
			}
			args = append(args, paths...)
			continue
		case "REF":
			if regexp.MustCompile(`^\w{46,}\\`).MatchString(arg) { // after CID/ a backslash is part of a name
				arg = filepath.ToSlash(arg)
			}
		}
		args = append(args, arg)
	}
	return args, nil
}

// repairFlags repairs the flags whose values are paths.
func repairFlags(flags *pflag.FlagSet) (err error) {
	repaired := func(typed string) string {
		path, failure := repair(typed)
		err = errors.Join(err, failure)
		return path
	}
	flags.Visit(func(f *pflag.Flag) {
		switch f.Name {
		case "repo", "output", "key-file", "card":
			_ = f.Value.Set(repaired(f.Value.String())) // a string flag takes any text
		case "exclude":
			list := f.Value.(pflag.SliceValue)
			patterns := list.GetSlice()
			for i := range patterns {
				patterns[i] = repaired(patterns[i])
			}
			_ = list.Replace(patterns)
		}
	})
	return err
}

// repair expands ~, and restores the end of "C:\My Files\", whose backslash has escaped the closing quote. No name on
// Windows contains a quote, so one in the middle means that later arguments were swallowed.
func repair(path string) (string, error) {
	if folder, rest, quoted := strings.Cut(path, `"`); strings.TrimSpace(rest) != "" {
		return "", Usage(`invalid path %s: remove the \ before the closing quote`, path)
	} else if quoted {
		path = folder + `\`
	}
	return config.ExpandHome(path), nil
}

// glob expands * and ? in any part of a path. Case is ignored and brackets are plain, as Windows has it. Hidden files
// are passed over, as in a Unix shell. A folder that cannot be listed is an error.
func glob(path string) (paths []string, _ error) {
	volume := len(filepath.VolumeName(path)) // \\?\C: has no wildcard
	at := volume + strings.IndexAny(path[volume:], "*?")
	if at < volume {
		return []string{path}, nil
	}

	// Expand the first component that has a wildcard, and recurse for the rest of the path.
	end := at + strings.IndexAny(path[at:]+`\`, `\/`)
	dir, pattern := filepath.Split(path[:end])
	entries, err := os.ReadDir(filepath.Clean(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, e := range entries {
		if !matches(pattern, e) || (end < len(path) && e.Type().IsRegular()) {
			continue
		}
		below, err := glob(dir + e.Name() + path[end:])
		if err != nil {
			return nil, err
		}
		for _, found := range below {
			if found == "-" { // not standard input
				found = `.\-`
			}
			if _, err := os.Lstat(found); !errors.Is(err, fs.ErrNotExist) {
				paths = append(paths, found)
			}
		}
	}
	return paths, nil
}

func matches(pattern string, e fs.DirEntry) bool {
	info, err := e.Info()
	hidden := err != nil || e.Name()[0] == '.' || info.Sys().(*syscall.Win32FileAttributeData).FileAttributes&syscall.FILE_ATTRIBUTE_HIDDEN != 0
	if hidden && pattern[0] != '.' {
		return false
	}
	ok, _ := filepath.Match(strings.ReplaceAll(strings.ToLower(pattern), "[", "[[]"), strings.ToLower(e.Name()))
	return ok || pattern == "*.*"
}
