package outfile

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// rounds syncs n files in groups of roundSizeMin, and returns how often that has called syncVolume.
func rounds(t *testing.T, n int, syncVolume func(*os.File) error) (count int) {
	g, dir := NewGroup(), t.TempDir()
	g.size, g.syncVolume = roundSizeMin, func(f *os.File) error { count++; return syncVolume(f) }
	results := make(chan error, n)
	for range n {
		f, err := os.CreateTemp(dir, "")
		if err != nil {
			t.Fatal(err)
		}
		if !isSyncable(f) {
			f.Close()
			t.Skip("the temporary folder's file system is not synced as a whole")
		}
		if err := g.Add(f, func(err error) error { results <- err; return err }); err != nil {
			t.Fatal(err)
		}
	}
	if err := g.Flush(); err != nil || len(results) != n {
		t.Errorf("%d of %d files are synced: %v", len(results), n, err)
	}
	return count
}

func TestGroupSyncsTheVolumeOnlyForManyFiles(t *testing.T) {
	if got := rounds(t, 2*roundSizeMin+1, syncFileSystem); got != 2 {
		t.Errorf("%d rounds, want 2", got)
	}
}

func TestGroupIgnoresErrorsOfOtherFiles(t *testing.T) {
	if got := rounds(t, roundSizeMin, func(*os.File) error { return errors.New("another file is lost") }); got != 1 {
		t.Errorf("%d rounds, want 1", got)
	}
}

func TestGroupLeavesABusyFileSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := rounds(t, (slowRoundsMax+1)*roundSizeMin, func(*os.File) error { time.Sleep(2 * slowRound); return nil }); got != slowRoundsMax {
			t.Errorf("%d rounds, want %d", got, slowRoundsMax)
		}
	})
}
