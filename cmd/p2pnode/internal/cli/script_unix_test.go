//go:build !windows

package cli

import (
	"os/exec"
	"strings"
	"syscall"

	"github.com/rogpeppe/go-internal/testscript"
)

func signalDaemon(ts *testscript.TestScript, _ bool, args []string) {
	all := ts.Value(daemonsKey{}).(daemons)
	cmd := all[args[0]]
	delete(all, args[0])
	ts.Check(cmd.Process.Signal(map[string]syscall.Signal{
		"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "KILL": syscall.SIGKILL, "HUP": syscall.SIGHUP,
	}[args[1]]))
	if err := cmd.Wait(); err != nil && args[1] != "KILL" {
		ts.Fatalf("daemon %s: %v", args[0], err)
	}
}

// tmpfs mounts a small file system of its own, for full and read-only disks.
func tmpfs(ts *testscript.TestScript, _ bool, args []string) {
	dir := ts.MkAbs(args[0])
	out, err := exec.Command("mount", "-t", "tmpfs", "-o", args[1], "tmpfs", dir).CombinedOutput()
	if err != nil {
		ts.Fatalf("mount %s: %v: %s", dir, err, out)
	}
	if !strings.Contains(args[1], "remount") {
		ts.Defer(func() { _ = exec.Command("umount", "-l", dir).Run() })
	}
}

// bind mounts what is there at another place too.
func bind(ts *testscript.TestScript, _ bool, args []string) {
	at := ts.MkAbs(args[1])
	if out, err := exec.Command("mount", "--bind", ts.MkAbs(args[0]), at).CombinedOutput(); err != nil {
		ts.Fatalf("mount %s: %v: %s", at, err, out)
	}
	ts.Defer(func() { _ = exec.Command("umount", "-l", at).Run() })
}
