//go:build !windows

package cli

import (
	"bufio"
	"os"
	"os/exec"
	"testing"
)

// A service manager would take death by SIGPIPE for success.
func TestNoCommandDiesWithTheReaderOfItsLog(t *testing.T) {
	repo := t.TempDir()
	start := func(args ...string) (*exec.Cmd, *os.File) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		if args[0] != "daemon" {
			r.Close()
		}
		cmd := exec.CommandContext(t.Context(), "p2pnode", append(args, "--repo", repo)...)
		cmd.Stderr, cmd.Env = w, append(os.Environ(), "P2PNODE_MDNS=false")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return cmd, r
	}
	daemon, log := start("daemon", "--listen", "/ip4/127.0.0.1/tcp/0", "--gateway", "off", "--log-level", "info")
	for lines := bufio.NewScanner(log); lines.Scan() && lines.Text() != "ready"; {
	}
	log.Close()
	for _, args := range [][]string{{"add", "--no-pin", "log_unix_test.go"}, {"gc"}, {"backup", t.TempDir()}, {"stop"}} {
		cmd, _ := start(args...)
		if err := cmd.Wait(); err != nil {
			t.Fatalf("%s: %v", args[0], err)
		}
	}
	if err := daemon.Wait(); err != nil {
		t.Errorf("daemon: %v", err)
	}
}
