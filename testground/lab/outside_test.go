package lab_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must.Succeed(t, err)
	return string(text)
}

// TestGuide: the guide begins with the two examples.
func TestGuide(t *testing.T) {
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, "../../docs/guides/simulate.md"), 2)
	for i, file := range []string{"board/board_test.go", "epidemic/main.go"} {
		if len(blocks) < 2 || !strings.Contains(read(t, "examples", file), blocks[i][1]) {
			t.Errorf("the guide's Go block %d is not an excerpt of %s", i+1, file)
		}
	}
}

// TestOutside runs the examples in a module of their own.
func TestOutside(t *testing.T) {
	testbed.Nightly(t)
	dir := t.TempDir()
	root, err := filepath.Abs("../..")
	must.Succeed(t, err, os.CopyFS(dir, os.DirFS("examples")))
	const module = "github.com/p2pnode/p2pnode"
	mod := strings.Replace(read(t, root, "go.mod"), module, "example.com/mine", 1) + "\nrequire " + module + " v0.0.0\n"
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o666), os.WriteFile(filepath.Join(dir, "go.sum"), []byte(read(t, root, "go.sum")), 0o666))
	run := func(line, want string, more ...string) string {
		t.Helper()
		args := append(strings.Fields(line), more...)
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		found := regexp.MustCompile(want).Find(out)
		if err != nil || found == nil && want != "" {
			t.Fatalf("%s: %v, want %s:\n%s", line, err, want, out)
		}
		return string(found)
	}
	run("go mod edit -replace", "", module+"="+root)
	run("go test ./board", "ok")
	t.Setenv("LAB_FLAGS", "-peers 6 -seed 1 -det")
	run("go test -count=1 -v ./board", run("go test -count=1 -v ./board", `hash \S+`))

	run("git init -q", "")
	run("git add .", "")
	run("git -c user.name=a -c user.email=a@example.com commit -qm first", "")
	run("go run ./epidemic run epidemic -peers 10 -net quic -out a -report a.html", "reached_share")
	if saved := read(t, dir, "a/run.json"); !strings.Contains(saved, `"revision": "`+run("git rev-parse HEAD", `\w+`)) {
		t.Errorf("no revision in %s", saved)
	}
	run("go build -o sim ./epidemic", "")
	run("./sim list", `^epidemic .*\n +fanout`)
	run("./sim replay a -out b", "go run example.com/mine/epidemic run epidemic -peers 10 -seed 1 -net quic")
	run("./sim compare a b", "reached_share")
	run("./sim sweep epidemic -peers 20 -vary fanout=0,8 -set churn=0 -seeds 1..2 -show reached_share", `0 +0.05 .*\n +8 +1 `)
	const exact = "./sim run epidemic -peers 20 -set loss=2% -det -times 2"
	if hash := run(exact, `identical: hash \S+`); hash == run(exact+" -schedule 5", `identical: hash \S+`) {
		t.Error("another schedule changes nothing")
	}
}
