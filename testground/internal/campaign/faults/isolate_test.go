//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// isolatedVariable marks the run inside the namespace.
const isolatedVariable = "FAULTS_ISOLATED"

// runIsolated runs the tests in a network namespace that has only loopback, and returns their exit code. The temporary
// nodes of get and follow listen on every interface, whatever the settings say.
func runIsolated(m *testing.M) (int, error) {
	if !testbed.IsWanted() {
		fmt.Println(testbed.Skipped)
		return 0, nil
	}
	if os.Getenv(isolatedVariable) != "" {
		if err := raiseLoopback(); err != nil {
			return 1, fmt.Errorf("raise the loopback interface: %w", err)
		}
		return m.Run(), nil
	}
	dir, err := os.MkdirTemp("", "p2pnode-faults")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	binary := *binaryFlag
	if binary == "" {
		binary, err = process.Build(context.Background(), dir) // out here, since it may download modules
		if err != nil {
			return 1, err
		}
	}
	host := *hostFlag
	if host == "" {
		host = filepath.Join(dir, "host")
		if _, err := process.Run(context.Background(), process.Command{Path: "go", Args: []string{"build", "-o", host, "./host"}}); err != nil {
			return 1, err
		}
	}

	inside := exec.Command(os.Args[0], append(os.Args[1:], "-faults.binary", binary, "-faults.host", host)...)
	inside.Env = append(os.Environ(), isolatedVariable+"=1")
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	inside.SysProcAttr = newNetwork()
	if err := inside.Run(); err != nil {
		return 1, fmt.Errorf("run the sweep in a network namespace: %w", err)
	}
	return 0, nil
}

func newNetwork() *syscall.SysProcAttr {
	attributes := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() != 0 {
		attributes.Cloneflags |= syscall.CLONE_NEWUSER
		attributes.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		attributes.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	return attributes
}

func raiseLoopback() error {
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request), unix.Close(socket))
}
