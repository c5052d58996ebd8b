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

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const (
	root        = "../../../.." // of the repository
	testCommand = "go test ./..."
)

// read returns a file of the repository, with Unix line ends.
func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	must.Succeed(t, err)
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
	table := read(t, "docs/benchmarks.md")
	rows := regexp.MustCompile(`(?m)^\| (.+) \| ([\d.]+) \| ([\d.]+) \|$`).FindAllStringSubmatch(read(t, "README.md"), -1)
	if len(rows) == 0 {
		t.Error("the README has no figures")
	}
	for _, row := range rows {
		if !regexp.MustCompile(`\| ` + regexp.QuoteMeta(row[2]) + ` .*\| ` + regexp.QuoteMeta(row[3]) + ` `).MatchString(table) {
			t.Errorf("%s: docs/benchmarks.md has no row with %s and %s", row[1], row[2], row[3])
		}
	}
}

// A term of the field leads from the README's table to its page, and from ARCHITECTURE.md to the package
// whose comment has it.
func TestSearchTerms(t *testing.T) {
	for _, c := range []struct{ term, page, pkg string }{
		{"Sybil", "docs/reference/security.md", "dht"},
		{"eclipse", "docs/reference/security.md", "dht"},
		{"provider record", "docs/reference/security.md", "dht"},
		{"peer score", "docs/reference/security.md", "node/internal/host/peerscore"},
		{"NAT traversal", "docs/operate/troubleshooting.md", "node/internal/host/nat"},
		{"relay reservation", "docs/operate/troubleshooting.md", "node/internal/host/nat"},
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
	must.Succeed(t, err)
	for _, name := range names {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.PackageClauseOnly|parser.ParseComments)
		must.Succeed(t, err)
		text += f.Doc.Text()
	}
	return text
}

// Every relative link leads to a file, and its anchor to a heading.
func TestLinks(t *testing.T) {
	for _, page := range files(t, ".", ".md") {
		for _, link := range groups(`\]\(([^):\s]+)\)`, prose(read(t, page))) {
			file, anchor, _ := strings.Cut(link, "#")
			target := page
			if file != "" {
				target = path.Join(path.Dir(page), file)
			}
			if !exists(t, target, anchor) {
				t.Errorf("%s: broken link %s", page, link)
			}
		}
	}
}

// exists reports whether the repository has a file, and the file a heading for the anchor, if one is given.
func exists(t *testing.T, name, anchor string) bool {
	_, err := os.Stat(filepath.Join(root, name))
	return err == nil && (anchor == "" || slices.Contains(anchors(read(t, name)), anchor))
}

// prose returns a page without its fenced code, in which a comment would pass for a heading.
func prose(page string) string { return regexp.MustCompile("(?s)```.*?```").ReplaceAllString(page, "") }

// anchors derives the anchors of a page's headings as GitHub does.
func anchors(page string) []string {
	headings := groups(`(?m)^#+ (.*)`, prose(page))
	for i, h := range headings {
		headings[i] = strings.ReplaceAll(regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(h), ""), " ", "-")
	}
	return headings
}

func TestServicesGuideShowsTheExample(t *testing.T) {
	example := read(t, "testground/lab/examples/jobs/service.go")
	if lines := strings.Count(example, "\n"); lines > 40 {
		t.Errorf("the service has %d lines", lines)
	}
	for _, block := range blocks(read(t, "docs/guides/services.md"), "go") {
		if !strings.Contains(example, block) {
			t.Errorf("the example lacks:\n%s", block)
		}
	}
}
