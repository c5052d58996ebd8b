package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

const testVersion = "0.1.0"

// TestRelease makes a release of the current commit for this machine, and tries it as users would.
// Each script in testdata runs in an empty folder, and fails with its first command that does.
func TestRelease(t *testing.T) {
	dist := makeRelease(t)
	t.Run("reproducible", func(t *testing.T) {
		defer syscall.Umask(syscall.Umask(0o077))
		for name, value := range map[string]string{"TZ": "Pacific/Auckland", "TMPDIR": t.TempDir(), "GOAMD64": "v3", "GOFLAGS": "-tags=other"} {
			t.Setenv(name, value)
		}
		if out, err := exec.Command("diff", "-r", dist, makeRelease(t)).CombinedOutput(); err != nil {
			t.Errorf("a second release differs: %v\n%s", err, out)
		}
	})
	t.Setenv("DIST", dist)
	t.Run("archive", func(t *testing.T) { script(t, "archive.sh") })
	t.Run("rpm", func(t *testing.T) { script(t, "rpm.sh", "rpm") })
	t.Run("debian", func(t *testing.T) {
		if os.Geteuid() != 0 {
			t.Skip("needs root for debootstrap")
		}
		t.Setenv("ROOT", filepath.Join(t.TempDir(), "root"))
		script(t, "debian.sh", "debootstrap")
		t.Run("systemd", func(t *testing.T) {
			if testing.Short() || runtime.GOARCH != "amd64" {
				t.Skip("boots an emulated amd64 machine, which takes minutes")
			}
			script(t, "boot.sh", "qemu-system-x86_64", "mkfs.ext4")
		})
	})
}

func TestGoInstall(t *testing.T) { script(t, "install.sh") }

func makeRelease(t *testing.T) string {
	t.Helper()
	out := t.TempDir()
	if err := release(t.Context(), testVersion, out, "linux/"+runtime.GOARCH); err != nil {
		t.Fatal(err)
	}
	return out
}

func script(t *testing.T, name string, needs ...string) {
	t.Helper()
	for _, program := range needs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	source, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-eux", filepath.Join(source, "deploy/release/testdata", name))
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "SOURCE="+source, "VERSION="+testVersion)
	if os.Geteuid() == 0 { // so that no mount outlives the script
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	}
	out, err := cmd.CombinedOutput()
	lines := strings.Split(string(out), "\n")
	t.Log(strings.Join(lines[max(0, len(lines)-100):], "\n"))
	if err != nil {
		t.Fatal(err)
	}
}
