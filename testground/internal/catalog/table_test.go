package catalog

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/bench"
	searches "github.com/p2pnode/p2pnode/testground/internal/campaign"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
)

const moduleRoot = "../../.."

// A campaign runs seldom, and go test passes when -run matches nothing. So this test finds a renamed package, test or flag.
func TestStepsNameWhatExists(t *testing.T) {
	for _, short := range []bool{true, false} {
		for _, c := range table(settings{short: short, root: moduleRoot, commit: "0"}) {
			if len(c.steps) == 0 && c.find == nil {
				t.Errorf("%s has no steps", c.name)
			}
			for _, s := range slices.Concat(c.setup, c.steps, c.cleanup) {
				for _, problem := range problemsOf(t, s) {
					t.Errorf("%s: %s: %s", c.name, s, problem)
				}
			}
		}
	}
}

func TestWrongStepsAreFound(t *testing.T) {
	for _, s := range []step{
		goTest("./gossipy"),
		goTest("./gossip -run ^(TestArrival.*|TestNothing)$"),
		goTest("./gossip -nothing=1"),
		goTest("-C deploy/nothing"),
		testground("soak -nothing"),
		testground("run nothing"),
		testground("run churn -set nothing=1"),
		command("go run -C " + rivals + " ./crdt -nothing"),
		command("go build ./cmd/nothing"),
		command("deploy/nothing"),
		command("npm ci --prefix examples/nothing"),
	} {
		if len(problemsOf(t, s)) == 0 {
			t.Errorf("%s passes the check", s)
		}
	}
}

func problemsOf(t *testing.T, s step) []string {
	switch program := s.args[0]; {
	case strings.HasPrefix(strings.Join(s.args, " "), "go run ./testground "):
		return problemsOfTestground(t, s.args[3:])
	case program == "go" && valueOf(s.args, "-C") != releaseSource:
		return problemsOfGo(t, s.args)
	case program == "npm":
		return missing(filepath.Join(valueOf(s.args, "--prefix"), "package-lock.json"))
	case strings.Contains(program, "/"):
		return missing(program)
	}
	return nil
}

func missing(name string) []string {
	if _, err := os.Stat(filepath.Join(moduleRoot, name)); err != nil {
		return []string{"there is no " + name}
	}
	return nil
}

// valueOf returns the value of a flag, or "".
func valueOf(args []string, flag string) string {
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, flag+"="); ok {
			return value
		}
		if arg == flag && i+1 < len(args) {
			return args[i+1]
		}
	}
	return ""
}

// problemsOfTestground lets a command parse its arguments, and stops it by a last one that asks for help.
func problemsOfTestground(t *testing.T, args []string) (problems []string) {
	var said bytes.Buffer
	c := runner.CLI{Out: &said, Errs: &said, More: append(bench.Commands(), searches.Commands()...)}
	c.Do(t.Context(), append(slices.Clone(args), "-h"))
	if !strings.HasPrefix(said.String(), "Flags of") {
		return []string{said.String()}
	}
	for i, arg := range args {
		if name, _, _ := strings.Cut(arg, "="); i > 0 && args[i-1] == "-set" && !regexp.MustCompile(`(?m)^\s+`+name+`\b`).Match(said.Bytes()) {
			problems = append(problems, "the scenario has no parameter "+name)
		}
	}
	return problems
}

// problemsOfGo reads the source of the packages, since building their tests would take minutes.
func problemsOfGo(t *testing.T, args []string) (problems []string) {
	dir := valueOf(args, "-C")
	packages := slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		return !strings.HasPrefix(arg, "./") || arg == dir || arg == valueOf(args, "-run")
	})
	if len(packages) == 0 {
		packages = []string{"."}
	}

	for _, p := range packages {
		p, isPattern := strings.CutSuffix(p, "...")
		files := must.Get(filepath.Glob(filepath.Join(moduleRoot, dir, p, "*.go")))
		switch {
		case isPattern:
			problems = append(problems, missing(filepath.Join(dir, p, "go.mod"))...)
		case len(files) == 0:
			problems = append(problems, "there is no package "+filepath.Join(dir, p))
		case args[1] == "test" || args[1] == "run":
			source := must.Get(readAll("", files))
			problems = slices.Concat(problems, unknownFlags(args, source), unknownTests(args, source))
		}
	}
	return problems
}

func unknownFlags(args []string, source string) (problems []string) {
	builtIn := strings.Fields("C tags count timeout v run short parallel exec bench benchtime rapid.checks")
	for _, arg := range args {
		name, isFlag := strings.CutPrefix(arg, "-")
		name, _, _ = strings.Cut(name, "=")
		definition := regexp.MustCompile(`\bflags?\.\w+\((&[\w.]+, )?"` + regexp.QuoteMeta(name) + `"`)
		if isFlag && !slices.Contains(builtIn, name) && !definition.MatchString(source) {
			problems = append(problems, "there is no flag -"+name)
		}
	}
	return problems
}

// unknownTests checks each alternative of -run and -bench, without the subtests.
func unknownTests(args []string, source string) (problems []string) {
	for flag, kind := range map[string]string{"-run": "Test", "-bench": "Benchmark"} {
		functions := regexp.MustCompile(`(?m)^func (`+kind+`\w*)\(`).FindAllStringSubmatch(source, -1)
		patterns, _, _ := strings.Cut(valueOf(args, flag), "/")
		if inner, ok := strings.CutPrefix(patterns, "^("); ok {
			patterns = "^" + strings.ReplaceAll(strings.TrimSuffix(inner, ")$"), "|", "$|^") + "$"
		}
		for pattern := range strings.SplitSeq(patterns, "|") {
			matches := regexp.MustCompile(pattern).MatchString
			if pattern != "" && !slices.ContainsFunc(functions, func(f []string) bool { return matches(f[1]) }) {
				problems = append(problems, "no "+kind+" matches "+pattern)
			}
		}
	}
	return problems
}

func TestFoundSteps(t *testing.T) {
	s := settings{short: true}
	must.Succeed(t, s.locate(t.Context()))
	packages := must.Get(listPackages(t.Context(), s.root))
	short, full := s.raceSteps(packages), settings{}.raceSteps(packages)
	for _, c := range []struct {
		step step
		pkg  string
		want bool
	}{
		{short[0], "./gossip", true}, // it has bubbles
		{short[1], "./gossip", false},
		{short[1], "./blockstore/disk", true},
		{short[1], "./block", false},
		{full[1], "./block", true},
		{short[0], "./testground/lab", false},
		{full[0], "./testground/lab", true},
	} {
		if got := slices.Contains(c.step.args, c.pkg); got != c.want {
			t.Errorf("%s is in the step: %v, want %v: %s", c.pkg, got, c.want, c.step)
		}
	}

	if !slices.ContainsFunc(s.fuzzSteps(packages), func(s step) bool { return slices.Contains(s.args, "./internal/net/ticket") }) {
		t.Error("no step fuzzes tickets")
	}
}

// A campaign that a page, a message or a script tells its reader to run exists.
func TestNamedCampaignsExist(t *testing.T) {
	named := regexp.MustCompile(`(?m)testground campaign(?: -short| -n| -debian| -seed \S+)* ([a-z][a-z0-9-]*)|\bcampaign ["` + "`" + `]([a-z0-9-]+)["` + "`]")
	must.Succeed(t, fs.WalkDir(os.DirFS(moduleRoot), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{".git", "dist", "node_modules", "testdata"}, d.Name()) && d.IsDir():
			return fs.SkipDir
		case !slices.Contains([]string{".md", ".go", ".yml"}, filepath.Ext(name)) && name != ".ci/run":
			return nil
		}
		for line := range strings.Lines(string(must.Get(os.ReadFile(filepath.Join(moduleRoot, name))))) {
			if !strings.Contains(line, "campaign ") {
				continue
			}
			for _, m := range named.FindAllStringSubmatch(line, -1) {
				if _, err := choose(table(settings{}), []string{m[1] + m[2]}); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
		return nil
	}))
}
