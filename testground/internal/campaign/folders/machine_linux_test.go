//go:build campaign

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
	process.Machine
	campaign *campaign
	name     string
	runner   *process.Process
	usages   []usage
	mapped   []byte // see writeMapped
}

func (c *campaign) newMachine(name string, host *netns.Host) *machine {
	m := &machine{campaign: c, name: name}
	m.Machine = process.Machine{T: c.T, Program: []string{c.binary}, Dir: c.TempDir(), Env: c.environment, On: host.Do}
	must.Succeed(c.T, unix.Mount("tmpfs", m.Dir, "tmpfs", 0, "mode=0700,size="+diskSize))
	c.Cleanup(func() {
		if m.runner != nil {
			m.runner.Kill()
			if c.Failed() {
				c.Logf("%s:\n%s", m.name, m.runner.Tail())
			}
		}
		must.Succeed(c.T, unix.Unmount(m.Dir, unix.MNT_DETACH))
	})
	return m
}

func (c *campaign) environment(home string) []string {
	return []string{
		"HOME=" + home, "P2PNODE_REPO=" + filepath.Join(home, "repo"), "XDG_CACHE_HOME=" + filepath.Join(home, "cache"),
		"SECRET=" + secret, "REPORTS=" + c.reports,
	}
}

func (m *machine) start() { m.runner = m.Start("folders", "run") }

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
	Followers                           []struct {
		Version   string
		Connected bool
	}
}

// statuses returns the status of each folder, by its name.
func (m *machine) statuses() map[string]status {
	all := make(map[string]status)
	for line := range strings.Lines(m.Do("--json", "folders", "ls")) {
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
	must.Succeed(m.T, unix.Statfs(m.Dir, &disk))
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
