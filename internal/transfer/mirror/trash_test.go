package mirror

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	disk "github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// trashNames returns the paths in the trash, without their days.
func (f *follower) trashNames() string {
	files, _ := f.listTrash()
	var names []string
	for _, file := range files {
		names = append(names, file.at)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// fillTrash puts files of 64 KiB there, each a day older than the one before.
func (f *follower) fillTrash(paths ...string) {
	for i, at := range paths {
		day := time.Now().UTC().AddDate(0, 0, -1-i).Format(time.DateOnly)
		must.Do(os.Chtimes(transfertest.Put(f.shelf(trashName), day+"/"+at, string(transfertest.Noise(1, 64<<10))), dayOf(day), dayOf(day)))
	}
}

func TestTrashHasALimit(t *testing.T) {
	f := newFollower(t)
	f.o.TrashMax = 170 << 10
	f.restart()
	f.fillTrash("new", "d/old")
	for i, c := range []struct {
		size int
		want string
	}{{200 << 10, "d/old new"}, {64 << 10, "d/old new"}, {1, "dump1 new"}} {
		f.sync(map[string][]byte{fmt.Sprint("dump", i): transfertest.Noise(byte(i), c.size)})
		if got := f.trashNames(); got != c.want {
			t.Errorf("version %d: the trash has %s, want %s", i, got, c.want)
		}
	}
}

func TestTrashGivesWayAndKeptFilesDoNot(t *testing.T) {
	f := newFollower(t)
	f.fillTrash("a", "b", "c", "written")
	transfertest.Put(f.shelf(trashName), time.Now().UTC().AddDate(0, 0, -4).Format(time.DateOnly)+"/written", "mine")
	free, _ := extract.SpaceAt(f.out)
	for _, failure := range []error{nil, os.ErrPermission, &extract.SpaceError{Need: free + 1<<40}, &extract.SpaceError{Need: 1}} {
		if _, freed := f.MakeRoom(failure); freed {
			t.Errorf("the trash has given way to %v", failure)
		}
	}
	if _, freed := f.MakeRoom(disk.ErrFull); !freed || f.trashNames() != "a" {
		t.Errorf("the trash has %s", f.trashNames())
	}
	for freed := true; freed; {
		_, freed = f.MakeRoom(disk.ErrFull)
	}
	f.want("kept:written=mine")
}

func TestANeighboursTrashGivesWayLast(t *testing.T) {
	f, neighbour := newFollower(t), newFollower(t)
	f.fillTrash("own")
	neighbour.fillTrash("a", "b", "c")
	_, freed := f.MakeRoom(disk.ErrFull, neighbour.Mirror, f.Mirror)
	if !freed || f.trashNames() != "" || neighbour.trashNames() != "a b" {
		t.Errorf("the trashes have %q and %q", f.trashNames(), neighbour.trashNames())
	}
}

func TestMirrorsShareTheDefaultLimit(t *testing.T) {
	f, neighbour := newFollower(t), newFollower(t)
	whole, notes := f.trashLimit(), t.TempDir()
	f.Mirror.o.TrashNotes, neighbour.Mirror.o.TrashNotes = notes, notes
	want := func(when string, limit int64) {
		t.Helper()
		if got := f.trashLimit(); got != limit {
			t.Errorf("%s: the limit is %d of %d, want %d", when, got, whole, limit)
		}
	}

	neighbour.fillTrash("a")
	neighbour.trashListed = time.Time{}
	neighbour.trim(new(extract.Result))
	_, size := neighbour.listTrash()
	want("beside a small trash", whole-size)

	neighbour.trashSize = whole
	neighbour.noteTrash()
	want("beside a full trash", whole/2)

	must.Do(os.Chtimes(neighbour.trashNote(), time.Time{}, time.Now().Add(-trashTime-time.Hour)))
	want("long after the neighbour's end", whole)

	neighbour.noteTrash()
	neighbour.Mirror.o.TrashMax = whole
	neighbour.noteTrash()
	want("beside a trash with a limit of its own", whole)
}
