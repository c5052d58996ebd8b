package extract

import (
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A link is made only if it leads to a place inside the target. staysInside proves that from the link's text, for any
// mix of the links that downloads have made or will make, on any volume. The user's own links may lead anywhere, so
// dropEscaping also follows each link through those.

const (
	// linkSizeMax is the longest target in bytes that every system stores.
	linkSizeMax = 1023
	// hopsMax is how many links Linux follows for one path. Other systems follow fewer.
	hopsMax = 40
)

// staysInside reports whether a link at name to target leads to a place below the root, whatever other links the tree
// has. A ".." is allowed only at the beginning, where it goes up from real folders. After the name of another link, it
// would go up from wherever that link leads.
func staysInside(name, target string) bool {
	if target == "" || len(target) > linkSizeMax || path.IsAbs(target) || strings.Contains(target, "\x00") {
		return false
	}

	depth := strings.Count(name, "/") // folders above the link
	down := false
	for part := range strings.SplitSeq(target, "/") {
		switch {
		case part == "" || part == ".":
		case part == "..":
			depth--
			if down || depth < 0 {
				return false
			}
		case runtime.GOOS == "windows" && naming.WindowsRefuses(part): // such as a drive, a device or "..\x"
			return false
		default:
			down = true
		}
	}
	return true
}

// foldersOf returns the paths of a tree's folders.
func foldersOf(tree []assemble.Entry) map[string]bool {
	folders := make(map[string]bool)
	for _, e := range tree {
		if e.Type == unixfs.TypeDir {
			folders[string(e.Path)] = true
		}
	}
	return folders
}

// straightened returns a link that staysInside refuses without its detours, if these go through folders of the tree:
// "lib/../bin" becomes "bin". The detour cannot stay, since a later version may turn such a folder into a link.
func straightened(link *assemble.Entry, folders map[string]bool) *assemble.Entry {
	target, at := string(link.Target), path.Dir(string(link.Path))
	if path.IsAbs(target) || len(target) > linkSizeMax || target == "" {
		return link
	}
	for part := range strings.SplitSeq(target, "/") {
		if part == ".." && !folders[at] {
			return link
		}
		at = path.Join(at, part)
	}

	straight := *link
	straight.Target = []byte(path.Clean(target))
	return &straight
}

// needsFolderLink reports whether a link would have to be a directory link of Windows. Package os makes one only where its
// target exists, which it does not in the stage, and a file link to a folder cannot be opened.
func needsFolderLink(link *assemble.Entry, folders func() map[string]bool) bool {
	if runtime.GOOS != "windows" {
		return false
	}
	to := path.Join(path.Dir(string(link.Path)), string(link.Target))
	return to == "." || folders()[to]
}

// dropEscaping removes the steps that would make a link to outside the target through a link that the folder has already.
func (u *update) dropEscaping(steps []Step, notes *Result) []Step {
	makesLink := func(s Step) bool { return s.Type == unixfs.TypeSymlink && s.writes() }
	if u.target.made || u.target.absent || !slices.ContainsFunc(steps, makesLink) {
		return steps
	}

	after := outcome{dir: u.target.dir, exact: make(map[string]*assemble.Entry), folded: make(map[string]*assemble.Entry)}
	for _, s := range steps {
		if !s.Delivers() || s.Held {
			continue
		}
		after.exact[s.At] = s.Entry
		if s.Type == unixfs.TypeSymlink {
			after.folded[filename.Fold(s.At)] = s.Entry
		}
	}
	return slices.DeleteFunc(steps, func(s Step) bool {
		escapes := makesLink(s) && !after.leadsInside(s.At)
		if escapes {
			notes.skipOutside(s.At)
		}
		return escapes
	})
}

// An outcome is the target as it will be after a plan.
type outcome struct {
	dir    string
	exact  map[string]*assemble.Entry // the delivered entries, by path on disk
	folded map[string]*assemble.Entry // the links among them, by the fold of that path
}

// linkAt returns the target of the link at a path, or "" if there will be none. A planned link counts under every
// spelling that some volume takes for its name.
func (o outcome) linkAt(at string) string {
	if e := o.exact[at]; e != nil {
		return string(e.Target)
	}
	if target, err := os.Readlink(filepath.Join(o.dir, at)); err == nil {
		return filepath.ToSlash(target)
	}
	if e := o.folded[filename.Fold(at)]; e != nil {
		return string(e.Target)
	}
	return ""
}

// leadsInside follows a link as the system will, and reports whether that ends without ever leaving the target.
func (o outcome) leadsInside(link string) bool {
	at, rest := path.Dir(link), []string{path.Base(link)}
	for hops := 0; len(rest) > 0; {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		if next == ".." {
			return false
		}

		target := o.linkAt(next)
		if target == "" {
			at = next
			continue
		}
		hops++
		if hops > hopsMax || path.IsAbs(target) || filepath.VolumeName(target) != "" {
			return false
		}
		rest = slices.Concat(strings.Split(target, "/"), rest)
	}
	return true
}
