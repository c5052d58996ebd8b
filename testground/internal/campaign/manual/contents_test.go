package manual

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// files returns the repository's files below dir that have one of the extensions.
func files(t *testing.T, dir string, extensions ...string) (names []string) {
	t.Helper()
	must.Succeed(t, fs.WalkDir(os.DirFS(root), dir, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "dist", "node_modules", "testdata"}, d.Name()):
			return fs.SkipDir
		case d.Type().IsRegular() && slices.Contains(extensions, path.Ext(name)):
			names = append(names, name)
		}
		return nil
	}))
	if len(names) == 0 {
		t.Fatalf("%s has no files of %q", dir, extensions)
	}
	return names
}

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	listed := groups(`\]\(([^)#]+)`, read(t, index))
	for _, page := range files(t, "docs", ".md") {
		if page != index && !slices.Contains(listed, strings.TrimPrefix(page, "docs/")) {
			t.Errorf("%s has no link to %s", index, page)
		}
	}
}

// A page that a comment, a message or a script names exists, and so does its anchor. URLs are left out.
func TestNamedPagesExist(t *testing.T) {
	sources := files(t, ".", ".go", ".js", ".html", ".json", ".service", ".sh", ".txt", ".yaml", ".yml")
	for _, name := range slices.Concat(sources, files(t, ".ci", ""), []string{"Makefile"}) {
		for line := range strings.Lines(read(t, name)) {
			if !strings.Contains(line, "docs/") {
				continue
			}
			for _, link := range groups(`(?:^|[^/\w]|\./)(docs/[\w/-]+\.md(?:#[\w-]+)?)`, line) {
				if page, anchor, _ := strings.Cut(link, "#"); !exists(t, page, anchor) {
					t.Errorf("%s names %s, which does not exist", name, link)
				}
			}
		}
	}
}
