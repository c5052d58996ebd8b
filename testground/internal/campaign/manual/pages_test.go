package manual

import (
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	root        = "../../../.." // of the repository
	testCommand = "go test ./..."
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// read returns a file of the repository, with Unix line ends.
func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	must(t, err)
	return strings.ReplaceAll(string(data), "\r\n", "\n")
}

// groups returns the first group of every match.
func groups(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// blocks returns a page's fenced code in one language.
func blocks(page, language string) []string { return groups("(?s)```"+language+"\n(.*?)```", page) }

func TestReadmeHasOnlyTestedCode(t *testing.T) {
	readme := read(t, "README.md")
	if all, tested := strings.Count(readme, "```")/2, len(blocks(readme, "sh"))+len(blocks(readme, "go")); all != tested {
		t.Errorf("%d of the README's %d code blocks are marked sh or go; no test runs the others", tested, all)
	}
}

func TestCIRunsTheTestCommand(t *testing.T) {
	for _, name := range []string{"README.md", ".ci/run"} {
		if !strings.Contains(strings.ReplaceAll(read(t, name), "\t", ""), "\n"+testCommand+"\n") {
			t.Errorf("%s has no line %q", name, testCommand)
		}
	}
}

// Each pair of figures in the README is a row of the benchmark's table.
func TestReadmeFigures(t *testing.T) {
	table := read(t, "docs/benchmarks/versus.md")
	rows := regexp.MustCompile(`(?m)^\| (.+) \| ([\d.]+) \| ([\d.]+) \|$`).FindAllStringSubmatch(read(t, "README.md"), -1)
	if len(rows) == 0 {
		t.Error("the README has no figures")
	}
	for _, row := range rows {
		if !regexp.MustCompile(`\| ` + regexp.QuoteMeta(row[2]) + ` .*\| ` + regexp.QuoteMeta(row[3]) + ` `).MatchString(table) {
			t.Errorf("%s: docs/benchmarks/versus.md has no row with %s and %s", row[1], row[2], row[3])
		}
	}
}

// A term of the field leads from the README's table to its page, and from ARCHITECTURE.md to the package
// whose comment has it.
func TestSearchTerms(t *testing.T) {
	for _, c := range []struct{ term, page, pkg string }{
		{"Sybil", "docs/trust.md", "dht"},
		{"eclipse", "docs/trust.md", "dht"},
		{"provider record", "docs/trust.md", "dht"},
		{"peer score", "docs/trust.md", "node/internal/host/peerscore"},
		{"NAT traversal", "docs/reach.md", "node/internal/host/nat"},
		{"relay reservation", "docs/reach.md", "node/internal/host/nat"},
	} {
		linesWith := func(name, text string) string {
			return strings.Join(groups("(.*"+regexp.QuoteMeta(text)+".*)", read(t, name)), "\n")
		}
		for place, text := range map[string]string{
			"the README's links to " + c.page:     linesWith("README.md", "("+c.page+")"),
			"ARCHITECTURE.md's lines on " + c.pkg: linesWith("ARCHITECTURE.md", c.pkg+"/"),
			"the package comment of " + c.pkg:     packageComment(t, c.pkg),
			c.page:                                read(t, c.page),
		} {
			if !strings.Contains(strings.ToLower(strings.Join(strings.Fields(text), " ")), strings.ToLower(c.term)) {
				t.Errorf("%q is missing from %s", c.term, place)
			}
		}
	}
}

func packageComment(t *testing.T, pkg string) (text string) {
	names, err := filepath.Glob(filepath.Join(root, pkg, "*.go"))
	must(t, err)
	for _, name := range names {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.PackageClauseOnly|parser.ParseComments)
		must(t, err)
		text += f.Doc.Text()
	}
	return text
}

// Every relative link leads to a file, and its anchor to a heading.
func TestLinks(t *testing.T) {
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "examples/*.md"} {
		names, err := filepath.Glob(filepath.Join(root, pattern))
		must(t, err)
		for _, name := range names {
			page := strings.TrimPrefix(filepath.ToSlash(name), root+"/")
			for _, link := range groups(`\]\(([^):\s]+)\)`, read(t, page)) {
				file, anchor, _ := strings.Cut(link, "#")
				target := page
				if file != "" {
					target = path.Join(path.Dir(page), file)
				}
				if _, err := os.Stat(filepath.Join(root, target)); err != nil || anchor != "" && !slices.Contains(anchors(read(t, target)), anchor) {
					t.Errorf("%s: broken link %s", page, link)
				}
			}
		}
	}
}

// anchors derives the anchors of a page's headings as GitHub does.
func anchors(page string) []string {
	headings := groups(`(?m)^#+ (.*)`, page)
	for i, h := range headings {
		headings[i] = strings.ReplaceAll(regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(h), ""), " ", "-")
	}
	return headings
}
