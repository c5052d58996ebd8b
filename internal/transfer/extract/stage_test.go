package extract

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// Single files have their stages side by side, and one that is being made or removed has no journal.
func TestDownloadsIntoOneFolderLeaveEachOthersStages(t *testing.T) {
	const downloaders, rounds = 8, 40
	dir := t.TempDir()

	var group sync.WaitGroup
	for downloader := range downloaders {
		group.Go(func() {
			for round := range rounds {
				name := fmt.Sprint(downloader, "-", round)
				o := Options{Name: name, Record: Record{Ref: name}}
				if _, err := FromTar(filepath.Join(dir, name), archiveOf(t, entry{name: ".", text: name}), o); err != nil {
					t.Errorf("download %s: %v", name, err)
					return
				}
			}
		})
	}
	group.Wait()

	if got := transfertest.Files(t, dir); len(got) != downloaders*rounds {
		t.Errorf("the folder has %d files, want %d", len(got), downloaders*rounds)
	}
}
