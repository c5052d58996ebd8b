package ignore

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

// included lists the files below root that o does not exclude.
func included(t *testing.T, root string, o Options) []string {
	t.Helper()
	return includedBy(t, root, o, Rules.Excludes)
}

func includedBy(t *testing.T, root string, o Options, excludes func(Rules, string, bool) bool) (files []string) {
	t.Helper()
	var walk func(rel string, r Rules, err error)
	walk = func(rel string, r Rules, err error) {
		entries, unread := os.ReadDir(filepath.Join(root, rel))
		if err != nil || unread != nil {
			t.Fatal(err, unread)
		}
		for _, e := range entries {
			switch {
			case excludes(r, e.Name(), e.IsDir()):
			case e.IsDir():
				inside, err := r.Enter(e.Name())
				walk(path.Join(rel, e.Name()), inside, err)
			default:
				files = append(files, path.Join(rel, e.Name()))
			}
		}
	}
	r, err := Open(root, o)
	walk("", r, err)
	slices.Sort(files)
	return files
}

func TestEncodings(t *testing.T) {
	for what, text := range map[string]string{
		"plain": "a\nb", "CRLF": "a\r\nb\r\n", "CR": "a\rb\r", "joined": "\ufeffa\n\ufeffb\n", "BOM": "\ufeffa\nb\n", "spaces": "a  \nb \r\n#c\n",
		"UTF-16LE": "\xff\xfea\x00\r\x00\n\x00b\x00", "UTF-16BE": "\xfe\xff\x00a\x00\n\x00b", "Latin-1": "# caf\xe9\na\nb\n",
	} {
		dir := t.TempDir()
		write(t, dir, map[string]string{".git/HEAD": "", ".gitignore": text, "a": "", "b": "", "#c": ""})
		if got := included(t, dir, Options{Git: true}); !slices.Equal(got, []string{"#c", ".gitignore"}) {
			t.Errorf("%s: %q", what, got)
		}
	}
	dir := t.TempDir()
	write(t, dir, map[string]string{".gitignore": "a\nb\x00\r\x00\n\x00"}) // after ">>" in Windows PowerShell
	if _, err := Open(dir, Options{Git: true}); err == nil {
		t.Error("mixed encodings were accepted")
	}
}

func TestSourcesOfRules(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{
		".gitignore": "*", "repo/.git/info/exclude": "local\n", "repo/.gitignore": "*.log\n/src/gen\n.gitignore\n",
		"repo/src/a.log": "", "repo/src/gen": "", "repo/src/local": "", "repo/src/main": "", "repo/src/deep/main": "",
		"repo/src/module/.git": "gitdir: ../../.git/modules/m\n", "repo/.git/modules/m/info/exclude": "own\n",
		"repo/src/module/own": "", "repo/src/module/b.log": "",
		"tree/.git": "gitdir: ../repo/.git/worktrees/w\n", "repo/.git/worktrees/w/commondir": "../..\n", "tree/local": "", "tree/x": "",
	})
	t.Chdir(filepath.Join(dir, "repo"))
	for _, c := range []struct {
		root string
		o    Options
		want string
	}{
		{"src", Options{Git: true}, "deep/main main module/b.log"},
		{"../tree", Options{Git: true}, "x"},
		{"src", Options{Git: true, Exclude: []string{"!a.log", "/main", "module/"}}, "a.log deep/main"},
		{"src", Options{Exclude: []string{"./main", "src/module/", "./src/gen", "*.log"}}, "deep/main local"},
	} {
		if got := strings.Join(included(t, c.root, c.o.Rooted(c.root)), " "); got != c.want {
			t.Errorf("%s with %+v: %q, want %q", c.root, c.o, got, c.want)
		}
	}
}

func TestMalformedPatterns(t *testing.T) {
	for _, text := range []string{"", "/", "!", "[a", `a\`, "[[:nope:]]"} {
		if (Options{Exclude: []string{text}}).Check() == nil && !(onWindows && text == `a\`) { // there, a folder
			t.Errorf("%q was accepted", text)
		}
	}
}

// randomRules returns the text of a .gitignore. It never has "**" right behind a literal beginning, where
// versions of git differ from their manual and from each other.
func randomRules(r *rand.Rand, names []string) string {
	parts := append([]string{"*", "**", "**", "***", "?", "??", "a*", "*b", "*.o", "**.o", "[ab]", "[!a]", "[^a-b]*", "[]a]", "[a-]", "[c-a]", "[a/]",
		"[[:upper:]]", "[[:alpha:]][[:punct:]]?", "[[:x]", `[\]]`, "[a", `\#x`, `\!x`, `\*`, `s\ `, `a\`, "?*?", ""}, names...)
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	text := pick("", "", "\ufeff")
	for range 1 + r.IntN(6) {
		text += pick("", "", "!") + pick("", "", "/") + pick(parts...)
		for r.IntN(3) == 0 {
			text += "/" + pick(parts...)
		}
		text += pick("", "", "", "/", " ") + pick("\n", "\r\n")
	}
	return text
}

func randomTree(r *rand.Rand, files map[string]string, dir string, depth int) {
	names := []string{"a", "b", "ab", "c", "Z", "a.o", "é", "#x", "!x", "*", "s ", "]", "-"}
	if r.IntN(3) > 0 {
		files[dir+"/.gitignore"] = randomRules(r, names)
	}
	for _, i := range r.Perm(len(names))[:5] {
		if depth > 0 && r.IntN(3) == 0 {
			randomTree(r, files, dir+"/"+names[i], depth-1)
		} else {
			files[dir+"/"+names[i]] = ""
		}
	}
}

// Git is the oracle, from the top of a repository and from a folder in it.
func TestAgreesWithGit(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs git, and a file system that takes any name")
	}
	seed := rand.Uint64()
	t.Log("seed", seed)
	r, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
	git := func(in string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), "git", args...)
		cmd.Dir, cmd.Env = in, []string{"GIT_CONFIG_NOSYSTEM=1"}
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("git %v: %v", args, err)
		}
		return string(out)
	}
	git(dir, "init", "-q")
	files := map[string]string{".git/info/exclude": "Z\n", ".gitignore": "/t*/c\n!/t1*/Z\n"}
	for i := range 150 {
		randomTree(r, files, fmt.Sprint("t", i), 3)
	}
	write(t, dir, files)
	for _, root := range []string{dir, dir + "/t1", dir + "/t2"} {
		want := strings.FieldsFunc(git(root, "ls-files", "-z", "--others", "--exclude-standard"), func(r rune) bool { return r == 0 })
		got := includedBy(t, root, Options{Git: true}, Rules.ExcludesExactly)
		alike := included(t, root, Options{Git: true})
		for _, name := range slices.Concat(alike, want) {
			mayBeKeptBack := strings.Contains(name, "é") // "?" matches its two bytes as one character
			if !slices.Contains(want, name) || (!slices.Contains(alike, name) && !mayBeKeptBack) {
				t.Fatalf("%q in %s: the rule for look-alikes differs from git", name, root)
			}
		}
		for _, name := range slices.Concat(got, want) {
			if slices.Contains(got, name) != slices.Contains(want, name) {
				for at := path.Dir(name); at != "."; at = path.Dir(at) {
					t.Logf("%s: %q", at, files[at+"/.gitignore"])
				}
				t.Fatalf("%q in %s: git includes it: %v", name, root, slices.Contains(want, name))
			}
		}
	}
}

func spellAll(at string) (path []name) {
	for text := range strings.SplitSeq(at, "/") {
		path = append(path, spell(text))
	}
	return path
}

func TestLookalikes(t *testing.T) {
	const composed, decomposed = "Vertr\u00e4ge", "Vertra\u0308ge"
	for _, c := range []struct {
		patterns, path string
		ignoresCase    bool
		want           bool
	}{
		{patterns: composed, path: decomposed + "/pay", want: true},
		{patterns: "/" + decomposed + "/pay", path: composed + "/pay", want: true},
		{patterns: "Vertr?ge", path: decomposed, want: true},
		{patterns: "Vertr??ge", path: decomposed, want: true},
		{patterns: "Vertr[\u00e4\u00f6]ge", path: decomposed, want: true},
		{patterns: "Vertrage", path: decomposed},
		{patterns: "*.key", path: "a.key\u200f", want: true},
		{patterns: "\u202asecret/\u200e", path: "a/secret/b", want: true},
		{patterns: "\u200f", path: "a"},
		{patterns: "*.jpg", path: "A.JPG", want: false},
		{patterns: "*.jpg", path: "A.JPG", ignoresCase: true, want: true},
		{patterns: "/VERTR\u00c4GE/[A-Z]ay", path: decomposed + "/pay", ignoresCase: true, want: true},
		{patterns: "Vertr* !" + composed, path: composed},
		{patterns: "Vertr* !" + composed, path: decomposed, want: true},
		{patterns: "*.log !keep.log", path: "Keep.log", ignoresCase: true, want: true},
		{patterns: "*.log \u200f!a.log", path: "a.log", want: true},
	} {
		patterns := strings.Fields(c.patterns)
		dir := t.TempDir()
		write(t, dir, map[string]string{c.path: "", ".git/info/exclude": strings.Join(patterns, "\n")})
		for _, o := range []Options{{Git: true}, {Exclude: patterns}} {
			if onWindows && !o.Git {
				continue // there it ignores case anyway
			}
			o.IgnoresCase = func(string) bool { return c.ignoresCase }
			if got := !slices.Contains(included(t, dir, o), c.path); got != c.want {
				t.Errorf("%+q exclude %+q: %v (from a file: %v)", patterns, c.path, got, o.Git)
			}
		}
	}
}

func TestTheRootMayBeSpelledOtherwise(t *testing.T) {
	t.Chdir(t.TempDir())
	const root = "Bu\u0308ro"
	write(t, root, map[string]string{"a": "", "pay": "", "x.log": ""})
	o := Options{Exclude: []string{"./B\u00fcro/pay", "*.log", "!B\u00fcro/x.log"}}
	if got := included(t, root, o.Rooted(root)); !slices.Equal(got, []string{"a"}) {
		t.Errorf("included %q", got)
	}
}

// A name with its special characters escaped matches itself, and no pattern panics.
func FuzzPattern(f *testing.F) {
	f.Add("a/**/[!b-]*[[:digit:]]", "a/x/c1")
	f.Fuzz(func(t *testing.T, text, name string) {
		if p, err := compile(text); err == nil {
			p.matchesAlike(spellAll(name), true, func() bool { return true })
		}
		if name == "" || strings.Contains(name, "/") {
			return
		}
		var escaped []byte
		for _, b := range []byte(name) {
			escaped = append(escaped, '\\', b)
		}
		if p, err := compile(string(escaped)); err != nil || !p.matchesExactly(spellAll(name), false) {
			t.Errorf("%q does not match itself: %v", name, err)
		}
	})
}

func TestReportNamesEachLineOnce(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("# \xe9\n\nr\xe9sum\xe9\n[a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var got []string
	o := Options{Git: true, Report: &Report{Warn: func(message string) { got = append(got, message) }}}
	included(t, dir, o)
	included(t, dir, o)
	if len(got) != 2 || !strings.Contains(got[0], "line 3: not valid UTF-8") || !strings.Contains(got[1], "line 4: skipped") {
		t.Errorf("got %q", got)
	}
}
