//go:build campaign

package folders

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// mappedSize is the size of the mapped file, in bytes.
const mappedSize = 4096

// pauseMax limits a tool's random pause between rounds. Short pauses meet a scan or a transfer, and long ones let a version out.
const pauseMax = 5 * time.Second

// folderNames returns the published folders. Each name begins with a tool of tools.sh.
func folderNames() []string {
	return []string{"git-1", "git-2", "wal-1", "wal-2", "delete-1", "delete-2", "build-1", "build-2", "create-1", "copytruncate-1", "mapped-1"}
}

// ignoredIn returns the patterns that a folder excludes besides the secrets: those that its tool's users commonly have.
func ignoredIn(folder string) []string {
	switch folder {
	case "git-2", "build-2":
		return []string{"logs", "*.log", "*.lock", "*.pid", "*.tmp", "node_modules"}
	case "wal-2", "delete-2":
		return []string{"*-journal", "*.db-wal", "*.db-shm"}
	}
	return nil
}

func toolOf(folder string) string {
	tool, _, _ := strings.Cut(folder, "-")
	return tool
}

// work runs one round of a folder's tool.
func (m *machine) work(folder string, round int) error {
	if toolOf(folder) == "mapped" {
		return m.writeMapped(folder, round)
	}
	c := m.With("sh").Command(m.campaign.script("tools.sh"), toolOf(folder), fmt.Sprint(round))
	c.Dir = m.Path(folder)
	_, err := process.Run(m.Context(), c)
	return err
}

// writeMapped changes a file through a mapping that lasts for the whole run, and so sends no event.
func (m *machine) writeMapped(folder string, round int) error {
	if round == 0 {
		name := m.Path(folder + "/readings")
		must.Succeed(m.T, os.WriteFile(name, make([]byte, mappedSize), 0o644))
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		must.Succeed(m.T, err)
		defer f.Close()
		m.mapped, err = unix.Mmap(int(f.Fd()), 0, mappedSize, unix.PROT_WRITE, unix.MAP_SHARED)
		must.Succeed(m.T, err)
		m.Cleanup(func() { must.Succeed(m.T, unix.Munmap(m.mapped)) })
	}
	copy(m.mapped, fmt.Sprintln("round", round))
	return nil
}

// startTools keeps all tools working. stop returns when each has finished its round.
func (m *machine) startTools() (stop func()) {
	ctx, cancel := context.WithCancel(m.Context())
	var tools sync.WaitGroup
	for i, folder := range folderNames() {
		rnd := rand.New(rand.NewPCG(*seedFlag, uint64(i)))
		tools.Go(func() { m.keepWorking(ctx, folder, rnd) })
	}
	return func() {
		cancel()
		tools.Wait()
	}
}

func (m *machine) keepWorking(ctx context.Context, folder string, rnd *rand.Rand) {
	for round := 1; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(rnd.Int64N(int64(pauseMax)))):
		}
		if err := m.work(folder, round); err != nil {
			m.Error(err)
			return
		}
	}
}
