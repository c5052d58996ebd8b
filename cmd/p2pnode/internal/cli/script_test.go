package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"p2pnode": Main})
}

// daemonMax is how long a daemon may take to be ready or to end.
const daemonMax = 60 * time.Second

// scriptMax is how long the daemons of a script live, which must also suffice under an emulator.
const scriptMax = 5 * time.Minute

// TestScript runs the stories in testdata/script. Beside the commands of
// testscript they have:
//
//	exits CODE PROGRAM…   run it and want that exit code
//	daemon NAME ARG…      start a daemon on repo NAME and wait until it is ready;
//	                      $NAME_addr and $NAME_gateway tell where, $NAME_pid which process
//	signal NAME SIGNAL    send it to that daemon, wait, and want exit code 0
//	random FILE SIZE      write a file of so many bytes that no compressor likes
//	tmpfs DIR OPTIONS     mount one, or with remount in OPTIONS change it
//	bind DIR OTHER        have DIR at the place of OTHER too
//	empty DIR             want a folder without any entry
//
// $FIXTURES is the folder testdata in the module's root.
func TestScript(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) { // as under nohup: daemons would inherit that
		heard := make(chan os.Signal, 1)
		signal.Notify(heard, syscall.SIGHUP)
		t.Cleanup(func() { signal.Stop(heard) })
	}
	fixtures, err := filepath.Abs("../../../../testdata")
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: false,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits, "daemon": startDaemon, "app": startApp, "signal": signalDaemon, "random": random, "tmpfs": tmpfs, "bind": bind, "empty": empty,
		},
		Condition: func(cond string) (bool, error) {
			switch cond {
			case "root":
				return os.Geteuid() == 0, nil
			case "fuse":
				return mayMount(t.TempDir()), nil
			case "long":
				return testbed.IsWanted(), nil
			}
			return false, fmt.Errorf("unknown condition %s", cond)
		},
		Setup: func(e *testscript.Env) error {
			e.Values[daemonsKey{}] = make(daemons)
			e.Setenv("P2PNODE_MDNS", "false")
			e.Setenv("FIXTURES", fixtures)
			e.Defer(func() { checkRepoFiles(t, e.WorkDir) })
			return nil
		},
	})
}

// mayMount reports whether an empty folder can be mounted at dir on Linux.
func mayMount(dir string) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	n, err := node.Open(ctx, node.Options{Offline: true})
	if err != nil {
		return false
	}
	defer n.Close()
	const emptyFolder = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"
	err = n.Mount(ctx, emptyFolder, dir, node.MountOptions{OnVersion: func(cid.Cid) { cancel() }})
	return runtime.GOOS == "linux" && !errors.Is(err, node.ErrNoFUSE)
}

func exits(ts *testscript.TestScript, _ bool, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec(args[1], args[2:]...)
	got := 0
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("%s: exit code %d, want %d", strings.Join(args[1:], " "), got, want)
	}
}

// daemons are the daemons of a script by name.
type daemons map[string]*exec.Cmd

type daemonsKey struct{}

func startDaemon(ts *testscript.TestScript, _ bool, args []string) {
	name := args[0]
	all := append([]string{"--repo", ts.MkAbs(name), "daemon", "--listen", "/ip4/127.0.0.1/tcp/0",
		"--gateway", "127.0.0.1:0", "--network", "testscript"}, args[1:]...)
	ctx, cancel := context.WithTimeout(context.Background(), scriptMax)
	ts.Defer(cancel)
	program, err := exec.LookPath(filepath.Join(strings.Split(ts.Getenv("PATH"), string(os.PathListSeparator))[0], "p2pnode"))
	ts.Check(err)
	cmd := exec.CommandContext(ctx, program, all...)
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = append(os.Environ(), "P2PNODE_MDNS=false")
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} { // so that it has the commands' cache folder
		cmd.Env = append(cmd.Env, name+"="+ts.Getenv(name))
	}
	cmd.Stdout, err = os.Create(ts.MkAbs(name + ".out"))
	ts.Check(err)
	stderr, err := cmd.StderrPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	ts.Value(daemonsKey{}).(daemons)[name] = cmd
	ts.Defer(func() { cancel(); _ = cmd.Wait() })
	log := &strings.Builder{}
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		fmt.Fprintln(log, lines.Text())
		if lines.Text() != "ready" {
			continue
		}
		for what, expr := range map[string]string{"addr": `listening on (\S+)`, "gateway": `gateway (\S+)`, "api": `api (\S+)`} {
			if m := regexp.MustCompile(expr).FindStringSubmatch(log.String()); m != nil {
				ts.Setenv(name+"_"+what, m[1])
			}
		}
		ts.Setenv(name+"_pid", strconv.Itoa(cmd.Process.Pid))
		ts.Check(os.WriteFile(ts.MkAbs(name+".log"), []byte(log.String()), 0o666))
		return
	}
	ts.Fatalf("daemon %s ended before it was ready:\n%s", name, log)
}

func random(ts *testscript.TestScript, _ bool, args []string) {
	size, err := strconv.Atoi(args[1])
	ts.Check(err)
	data, state := make([]byte, size), uint64(size)+1
	for i := range data {
		state = state*6364136223846793005 + 1442695040888963407
		data[i] = byte(state >> 56)
	}
	ts.Check(os.MkdirAll(filepath.Dir(ts.MkAbs(args[0])), 0o777))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), data, 0o666))
}

func empty(ts *testscript.TestScript, _ bool, args []string) {
	entries, err := os.ReadDir(ts.MkAbs(args[0]))
	ts.Check(err)
	for _, e := range entries {
		ts.Fatalf("%s holds %s", args[0], e.Name())
	}
}
