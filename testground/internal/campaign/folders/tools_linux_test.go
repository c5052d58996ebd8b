package folders

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// pauseMax limits a tool's random pause between rounds. Short pauses meet a scan or a transfer, and long ones let a version out.
const pauseMax = 5 * time.Second

// folderNames returns the published folders. Each name begins with a tool of tools.sh.
func folderNames() []string {
	return []string{"git-1", "git-2", "wal-1", "wal-2", "delete-1", "delete-2", "build-1", "build-2", "create-1", "copytruncate-1"}
}

func toolOf(folder string) string {
	tool, _, _ := strings.Cut(folder, "-")
	return tool
}

// work runs one round of a folder's tool.
func (m *machine) work(folder string, round int) error {
	c := m.command("sh", m.script("tools.sh"), toolOf(folder), fmt.Sprint(round))
	c.Dir = m.path(folder)
	_, err := process.Run(m.Context(), c)
	return err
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
