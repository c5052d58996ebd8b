//go:build unix

package manual

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// commandTimeout bounds one command, including its compilation on a busy machine.
const commandTimeout = 5 * time.Minute

// A use is one sh block of the README. If its first line runs until Ctrl-C, the remaining lines run meanwhile,
// as in a second terminal.
type use struct {
	// ready matches the first line's output once it is serving. Its group replaces placeholder in the
	// remaining lines.
	ready, placeholder string
	// elsewhere runs the remaining lines with another repo and in another folder.
	elsewhere bool
	// then is a further command that shows the result, and want is part of the output.
	then, want string
}

func TestReadmeCommands(t *testing.T) {
	testbed.Long(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("needs curl on the PATH")
	}
	readme := read(t, "README.md")
	uses := map[string]use{ // by the block's first words
		"go run ./cmd/p2pnode demo": {ready: `(http://127\.0\.0\.1:\d+/ipfs/\w+)\n`, placeholder: "URL", then: "curl -fI URL", want: "200 OK"},
		"go install":                {then: `"$GOBIN/p2pnode" version`, want: "p2pnode"},
		"p2pnode daemon":            {ready: `(?s)gateway http://localhost(:\d+).*\bready\n`, placeholder: ":8080", want: readme},
		"p2pnode share":             {ready: `(p2pget\w+)\n`, placeholder: "TICKET", elsewhere: true, then: "cat copy.md", want: readme},
		"p2pnode doc create":        {want: `{"title":"Trip to Lisbon"}`},
		"go run ./testground":       {want: "partition, 20 peers"},
	}
	bin, all := t.TempDir(), blocks(readme, "sh")
	if i := slices.IndexFunc(all, func(b string) bool { return strings.HasPrefix(b, "go install") }); i > 0 {
		all[0], all[i] = all[i], all[0] // the other blocks need the program
	}
	for _, block := range all {
		if regexp.MustCompile(`--(internet|port-mapping|network|bootstrap|via|listen)`).MatchString(block) {
			t.Fatalf("this block could leave loopback:\n%s", block)
		}
		known := false
		for start, u := range uses {
			if strings.HasPrefix(block, start) {
				known = true
				delete(uses, start)
				t.Run(start, func(t *testing.T) { u.run(t, bin, block) })
			}
		}
		if !known {
			t.Errorf("this block has no entry in the test:\n%s", block)
		}
	}
	for start := range uses {
		t.Errorf("the README has no block that starts with %q", start)
	}
	t.Run("guide to private documents", func(t *testing.T) { runPrivateGuide(t, bin) })
}

func (u use) run(t *testing.T, bin, script string) {
	// Linking takes most of the time, so each program is linked once and without symbols.
	script = strings.NewReplacer(
		"go run ./cmd/p2pnode", "p2pnode", "go run ", "go run -ldflags=-s ", "go install ", "go install -ldflags=-s ",
		testCommand+"\n", "", // it is running now; see TestCIRunsTheTestCommand
	).Replace(script) + u.then
	shell := newShell(t, bin)
	shell.Dir = root
	if first, rest, _ := strings.Cut(script, "\n"); strings.Contains(first, "until Ctrl-C") {
		script = strings.ReplaceAll(rest, u.placeholder, serve(shell, first, regexp.MustCompile(u.ready)))
	}
	if u.elsewhere {
		shell = newShell(t, bin)
	}
	out, err := runScript(shell, script)
	if err != nil || !strings.Contains(out, u.want) {
		t.Errorf("%s\nerror: %v; want %.40q in the output:\n%s", script, err, u.want, out)
	}
}

// newShell returns a machine that runs scripts in a new folder and with a new repo. Its nodes listen on free loopback ports.
func newShell(t *testing.T, bin string) process.Machine {
	dir := must.Get(os.MkdirTemp("", "readme")) // the path of t.TempDir can be too long for the daemon's socket
	t.Cleanup(func() { os.RemoveAll(dir) })

	program := []string{"env"}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "P2PNODE_") {
			program = append(program, "-u", name)
		}
	}
	program = append(program, "GOBIN="+bin, "PATH="+bin+":"+os.Getenv("PATH"), "TMPDIR="+dir, "no_proxy=127.0.0.1",
		"P2PNODE_REPO="+filepath.Join(dir, "repo"), "P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0", "P2PNODE_MDNS=false", "P2PNODE_GATEWAY=127.0.0.1:0")
	return process.Machine{T: t, Program: append(program, "sh", "-ec"), Dir: dir}
}

// runScript returns both outputs of a script, and ends the daemons that it has left.
func runScript(shell process.Machine, script string) (string, error) {
	ctx, cancel := context.WithTimeout(shell.Context(), commandTimeout)
	defer cancel()
	command := shell.Command("exec 2>&1\n" + script)
	command.Group = true
	return process.Run(ctx, command)
}

// serve starts a command that runs until the test ends, and returns the group of ready in its output.
func serve(shell process.Machine, line string, ready *regexp.Regexp) string {
	ctx, cancel := context.WithTimeout(shell.Context(), commandTimeout)
	defer cancel()
	var out strings.Builder
	_, err := shell.Start("exec 2>&1 "+line).Await(ctx, func(printed string) bool {
		out.WriteString(printed + "\n")
		return ready.MatchString(out.String())
	})
	must.Succeed(shell, err)
	return ready.FindStringSubmatch(out.String())[1]
}
