//go:build unix

package manual

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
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
	m := machine{bin: bin, folder: root, repo: newRepo(t)}
	if first, rest, _ := strings.Cut(script, "\n"); strings.Contains(first, "until Ctrl-C") {
		script = strings.ReplaceAll(rest, u.placeholder, m.serve(t, first, regexp.MustCompile(u.ready)))
	}
	if u.elsewhere {
		m.folder, m.repo = t.TempDir(), newRepo(t)
	}
	out, err := m.command(t, script).CombinedOutput()
	if err != nil || !strings.Contains(string(out), u.want) {
		t.Errorf("%s\nerror: %v; want %.40q in the output:\n%s", script, err, u.want, out)
	}
}

// A machine is the environment of commands. Its nodes listen on free loopback ports.
type machine struct{ bin, folder, repo string }

// newRepo avoids t.TempDir, whose path can be too long for the daemon's socket.
func newRepo(t *testing.T) string {
	dir, err := os.MkdirTemp("", "readme")
	must.Succeed(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "repo")
}

// command prepares a script. The end of the test interrupts its process group, as Ctrl-C does.
func (m machine) command(t *testing.T, script string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "P2PNODE_") {
			cmd.Env = append(cmd.Env, v)
		}
	}
	cmd.Env = append(cmd.Env, "GOBIN="+m.bin, "PATH="+m.bin+":"+os.Getenv("PATH"), "no_proxy=127.0.0.1",
		"P2PNODE_REPO="+m.repo, "P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0", "P2PNODE_MDNS=false", "P2PNODE_GATEWAY=127.0.0.1:0")
	cmd.Dir = m.folder
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = time.Minute
	return cmd
}

// serve starts a command that runs until the test ends, and returns the group of ready in its output.
func (m machine) serve(t *testing.T, line string, ready *regexp.Regexp) string {
	cmd := m.command(t, "exec "+line)
	pipe, err := cmd.StdoutPipe()
	must.Succeed(t, err)
	cmd.Stderr = cmd.Stdout
	must.Succeed(t, cmd.Start())
	t.Cleanup(func() {
		io.Copy(io.Discard, pipe)
		cmd.Wait() // its exit status after an interrupt is not the README's subject
	})
	var out strings.Builder
	lines := bufio.NewScanner(pipe)
	for lines.Scan() {
		out.WriteString(lines.Text() + "\n")
		if match := ready.FindStringSubmatch(out.String()); match != nil {
			return match[1]
		}
	}
	t.Fatalf("%s\nended without %s: %v\n%s", line, ready, cmp.Or(lines.Err(), io.EOF), &out)
	return ""
}
