package outfile

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// groupWith returns a Group that is past its single syncs, and a file that it can sync with others.
func groupWith(t *testing.T, syncVolume func(*os.File) error) (*Group, *os.File) {
	t.Helper()
	f, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if _, ok := syncableDevice(f); !ok {
		t.Skip("the temporary folder's file system is not synced as a whole")
	}
	g := NewGroup()
	g.syncVolume = syncVolume
	g.calls.Store(singlesFirst)
	return g, f
}

// A round that had begun before a call may have missed the file's last write.
func TestGroupWaitsForALaterRound(t *testing.T) {
	const files = 500
	var begun, ended atomic.Int64
	g, f := groupWith(t, func(f *os.File) error {
		defer ended.Store(begun.Add(1))
		return syncFileSystem(f)
	})
	var all sync.WaitGroup
	for range files {
		all.Go(func() {
			before := begun.Load()
			if err := g.Sync(f); err != nil || ended.Load() <= before {
				t.Errorf("called in round %d, returned after round %d: %v", before, ended.Load(), err)
			}
		})
	}
	all.Wait()
}

func TestGroupIgnoresErrorsOfOtherFiles(t *testing.T) {
	g, f := groupWith(t, func(*os.File) error { return errors.New("another file is lost") })
	if err := g.Sync(f); err != nil {
		t.Error(err)
	}
}

func TestGroupLeavesABusyFileSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rounds := 0
		g, f := groupWith(t, func(*os.File) error {
			rounds++
			time.Sleep(2 * slowRound)
			return nil
		})
		for range 2 * slowRoundsMax {
			if err := g.Sync(f); err != nil {
				t.Fatal(err)
			}
		}
		if rounds != slowRoundsMax {
			t.Errorf("%d rounds, want %d", rounds, slowRoundsMax)
		}
	})
}
