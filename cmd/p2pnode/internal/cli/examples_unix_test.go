//go:build !windows

package cli

import (
	"bufio"
	"context"
	"maps"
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
)

// exampleFiles creates the files that the examples name, in the current folder.
const exampleFiles = `mkdir photos; echo sand > photos/beach.jpg; echo snow > photos/hill.jpg
echo 'Day one' > draft.txt; printf 'report %0200d\n' 0 > report.pdf`

// exampleSetup returns the steps that give a command the state its examples assume. A step is a
// shell line; "NAME=line" also stores the line's output as a placeholder or environment variable.
func exampleSetup(command string) []string {
	const (
		noDaemon = `P2PNODE_REPO=p2pnode init --repo ../repo`
		stranger = `PEER=p2pnode init --repo ../other > /dev/null; p2pnode id --repo ../other`
		pinned   = `p2pnode pin add --with-private CID` // an earlier example may have shared the same folder
		create   = `p2pnode doc create --public notes`
		commit   = `COMMIT=p2pnode doc set notes /title Trip`
	)
	switch command {
	case "get":
		return []string{`echo TICKET > ticket.txt`}
	case "follow":
		return []string{`TICKET=p2pnode --repo "$REMOTE" share -q --live --once photos`}
	case "folders pause", "folders resume", "folders rm", "folders move":
		return []string{`p2pnode share --live --remember photos`}
	case "folders rollback":
		const publish, follow = `TICKET=p2pnode --repo "$REMOTE" share -q --live --once photos`, `p2pnode follow --once --atomic TICKET maps`
		return []string{publish, follow, `echo sea > photos/bay.jpg`, publish, follow}
	case "shares versions", "shares revert":
		return []string{`p2pnode share --live --once photos`, `echo sea > photos/bay.jpg`, `p2pnode share --live --once photos`}
	case "shares rm", "shares resume":
		return []string{`TICKET=p2pnode share -q draft.txt`, `CID=p2pnode add -q --only-hash draft.txt`}
	case "downloads rm": // a reader that quits interrupts the download
		return []string{
			`CID=head -c 4000000 /dev/urandom | p2pnode --repo "$REMOTE" add -q -`,
			`! p2pnode get CID -o - | head -c 1`,
			`until p2pnode downloads ls | grep CID; do sleep 0.1; done`,
		}
	case "pin rm", "provide", "offer":
		return []string{pinned}
	case "pin update":
		return []string{`OLD_CID=p2pnode add -q draft.txt`}
	case "car import":
		return []string{`p2pnode car export CID > photos.car`}
	case "peers ban", "peers allow":
		return []string{stranger}
	case "init", "daemon", "stop":
		return []string{`P2PNODE_REPO=echo ../repo`}
	case "verify", "config set", "relay allow", "relay limit", "doc create":
		return []string{noDaemon}
	case "peering rm":
		return []string{`p2pnode peering add PEER`}
	case "relay deny":
		return []string{noDaemon, `p2pnode relay allow PEER`}
	case "restore":
		return []string{`p2pnode backup ../backup; p2pnode backup - | gzip > backup.tar.gz`, noDaemon}
	case "import-kubo":
		home, _ := filepath.Abs("../../../../kubo/testdata") // the copy fails as well
		return []string{`cp -R '` + home + `'/* ..`, noDaemon}
	case "doc open":
		return []string{`TICKET=p2pnode --repo "$REMOTE" doc share "$(p2pnode --repo "$REMOTE" doc create --public "d$$")" --role write | tee ticket.txt`}
	case "doc rm", "doc forget":
		return []string{noDaemon, create, commit}
	case "doc edit":
		return []string{`VISUAL=echo cp draft.txt`}
	case "doc apply":
		return []string{`echo '[{"action":"insert","path":["cards",""],"value":{"title":"Pack"}}]' > operations.json`}
	case "doc import":
		return []string{`p2pnode doc export notes notes.car`, noDaemon}
	}
	return slices.Concat(membersExampleSetup(command), deviceExampleSetup(command), keeperExampleSetup(command), attachExampleSetup(command), namesExampleSetup(command),
		workspaceExampleSetup(command))
}

// TestExamplesRun executes the examples of the help in a shell, each in a new folder. Two daemons on
// loopback play the user's node and a remote peer.
func TestExamplesRun(t *testing.T) {
	testbed.Long(t)
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the examples need bash")
	}
	base := startExampleNodes(t)
	skipped := parsedOnly()
	for _, line := range exampleLines(allCommands(helpRoot())...) {
		if skipped[line] != "" {
			continue
		}
		t.Run(line, func(t *testing.T) {
			if leavesLoopback(line) {
				t.Fatal("the example would leave loopback: list it in parsedOnly")
			}
			sh := newShell(t, base.vars)
			command := parseExample(t, line)
			sh.run(exampleSetup(command)...)
			switch command {
			case "daemon":
				sh.startDaemon(line)
			case "stop":
				exited := sh.startDaemon("p2pnode daemon")
				sh.run(line)
				<-exited
			default:
				sh.run(line)
			}
		})
	}
}

// startExampleNodes starts both daemons, and returns a shell with the values of the placeholders.
func startExampleNodes(t *testing.T) *shell {
	sh := newShell(t, map[string]string{
		"PATH":            os.Getenv("PATH"), // TestMain has put p2pnode there
		"GORACE":          "atexit_sleep_ms=0",
		"P2PNODE_MDNS":    "false",
		"P2PNODE_NETWORK": "examples",
		"P2PNODE_LISTEN":  "/ip4/127.0.0.1/tcp/0",
		"P2PNODE_GATEWAY": "127.0.0.1:0",
	})
	sh.vars["REMOTE"] = filepath.Join(sh.vars["HOME"], "remote")
	sh.vars["P2PNODE_REPO"] = filepath.Join(sh.vars["HOME"], "local")
	sh.startDaemon(`p2pnode --repo "$REMOTE" daemon --relay --keep-for "$(p2pnode init > /dev/null; p2pnode id)"`)
	sh.run(
		`PEER=p2pnode --repo "$REMOTE" id | sed -n 1p`,
		`MULTIADDR=p2pnode --repo "$REMOTE" id | sed -n 2p`,
		`CID=p2pnode --repo "$REMOTE" add -q photos`,
		`TICKET=p2pnode --repo "$REMOTE" share -q --name minutes.pdf report.pdf`,
		`p2pnode --repo "$REMOTE" doc create --public plan`,
		`AUTHOR_KEY=p2pnode --repo "$REMOTE" doc writers plan | cut -d ' ' -f 1`,
	)
	sh.startDaemon(`p2pnode daemon --bootstrap MULTIADDR`)
	sh.run(`p2pnode peers connect MULTIADDR`, `p2pnode doc create --public notes`, `COMMIT=p2pnode doc set notes /title Trip`)
	return sh
}

// shell runs lines in a temporary folder. It inherits none of the user's environment.
type shell struct {
	t    *testing.T
	dir  string
	vars map[string]string // the environment, and the values of the placeholders
}

func newShell(t *testing.T, vars map[string]string) *shell {
	home, err := os.MkdirTemp("", "example") // t.TempDir is too long for a socket's path
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	sh := &shell{t: t, dir: home, vars: maps.Clone(vars)}
	sh.vars["HOME"] = home
	sh.run("mkdir work; cd work; " + exampleFiles)
	sh.dir = filepath.Join(home, "work")
	return sh
}

// command prepares a line, with its placeholders filled in.
func (sh *shell) command(ctx context.Context, line string) *exec.Cmd {
	line = regexp.MustCompile(`\b(TICKET|CID|OLD_CID|PEER|MULTIADDR|COMMIT|AUTHOR_KEY|CARD|RECOVERY_KEY|RECOVERY_CARD|PERSON|DEVICE|KEEPER)\b`).ReplaceAllString(line, `"$$$1"`)
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", line)
	cmd.Dir = sh.dir
	for name, value := range sh.vars {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	cmd.WaitDelay = daemonMax
	return cmd
}

// run executes the steps in order, and requires exit code 0 of each.
func (sh *shell) run(steps ...string) {
	sh.t.Helper()
	for _, step := range steps {
		m := regexp.MustCompile(`(?s)^(?:([A-Z0-9_]+)=)?(.*)`).FindStringSubmatch(step)
		ctx, cancel := context.WithTimeout(sh.t.Context(), daemonMax)
		cmd, stderr := sh.command(ctx, m[2]), &strings.Builder{}
		cmd.Stderr = stderr
		out, err := cmd.Output()
		cancel()
		if err != nil {
			sh.t.Fatalf("%s: %v\n%s%s", step, err, out, stderr)
		}
		if m[1] != "" {
			sh.vars[m[1]] = strings.TrimSpace(string(out))
		}
	}
}

// startDaemon runs a daemon until the test ends, and requires exit code 0. It returns once the daemon
// is ready, with a channel that is closed when the daemon has exited.
func (sh *shell) startDaemon(line string) <-chan struct{} {
	sh.t.Helper()
	cmd := sh.command(sh.t.Context(), "exec "+line)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		sh.t.Fatal(err)
	}
	ready, exited := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(exited)
		var log []string
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			if log = append(log, lines.Text()); lines.Text() == "ready" {
				close(ready)
			}
		}
		if err := cmd.Wait(); !cmd.ProcessState.Success() {
			sh.t.Errorf("%s: %v\n%s", line, err, strings.Join(log, "\n"))
		}
	}()
	sh.t.Cleanup(func() { <-exited })
	select {
	case <-ready:
	case <-exited:
		sh.t.Fatalf("%s: exited before it was ready", line)
	case <-time.After(daemonMax):
		sh.t.Fatalf("%s: not ready after %s", line, daemonMax)
	}
	return exited
}

// leavesLoopback reports whether an example would contact a public network or a router.
func leavesLoopback(line string) bool {
	return regexp.MustCompile(`internet|port.mapping|network[ =]ipfs`).MatchString(line)
}
