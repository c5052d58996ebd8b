package folders

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// diskSize is small, so that a run would fill it if old versions stayed.
const diskSize = "768m"

// A machine is a host with a disk of its own, and default settings.
type machine struct {
	*campaign
	name, home string
	host       *netns.Host
	runner     *process.Process
	usages     []usage
	mapped     []byte // see writeMapped
}

func (c *campaign) newMachine(name string, host *netns.Host) *machine {
	m := &machine{campaign: c, name: name, home: c.TempDir(), host: host}
	must.Succeed(c.T, unix.Mount("tmpfs", m.home, "tmpfs", 0, "mode=0700,size="+diskSize))
	c.Cleanup(func() {
		if m.runner != nil {
			m.runner.Kill()
			if c.Failed() {
				c.Logf("%s:\n%s", m.name, m.runner.Tail())
			}
		}
		must.Succeed(c.T, unix.Unmount(m.home, unix.MNT_DETACH))
	})
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.home, name) }

func (m *machine) command(program string, args ...string) process.Command {
	env := []string{"HOME=" + m.home, "P2PNODE_REPO=" + m.path("repo"), "XDG_CACHE_HOME=" + m.path("cache"), "SECRET=" + secret, "REPORTS=" + m.reports}
	return process.Command{Path: program, Args: args, Dir: m.home, Env: env, On: m.host.Do, Tied: true}
}

func (m *machine) try(program string, args ...string) (string, error) {
	out, err := process.Run(m.Context(), m.command(program, args...))
	return strings.TrimSpace(out), err
}

func (m *machine) run(args ...string) string {
	m.Helper()
	out, err := m.try(m.binary, args...)
	must.Succeed(m.T, err)
	return out
}

func (m *machine) start() {
	var err error
	m.runner, err = process.Start(m.Context(), m.command(m.binary, "folders", "run"))
	must.Succeed(m.T, err)
}

func (m *machine) checkRunning() {
	select {
	case <-m.runner.Done():
		m.Fatalf("%s has ended: %v", m.name, m.runner.Wait())
	default:
	}
}

// A status is a line of "folders ls".
type status struct {
	Type, Path, State, Version, Problem string
	Followers                           []struct{ Version string }
}

// statuses returns the status of each folder, by its name.
func (m *machine) statuses() map[string]status {
	all := make(map[string]status)
	for line := range strings.Lines(m.run("--json", "folders", "ls")) {
		var s status
		must.Succeed(m.T, json.Unmarshal([]byte(line), &s))
		if s.Type == "item" {
			all[filepath.Base(s.Path)] = s
		}
	}
	return all
}

// measure records the present usage of the machine.
func (m *machine) measure(quarter int) {
	var disk unix.Statfs_t
	must.Succeed(m.T, unix.Statfs(m.home, &disk))
	memory, err := m.runner.Memory()
	must.Succeed(m.T, err)
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.runner.Pid()))
	must.Succeed(m.T, err)
	m.usages = append(m.usages, usage{
		quarter:     quarter,
		diskMB:      int64(disk.Blocks-disk.Bfree) * int64(disk.Bsize) / 1e6,
		memoryMB:    memory.RSS / 1e6,
		descriptors: int64(len(descriptors)),
	})
}
