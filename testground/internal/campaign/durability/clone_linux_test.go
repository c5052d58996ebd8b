//go:build campaign

package durability_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/testground/internal/campaign/durability"
)

// TestGetClones: on XFS a large download and its blocks take the space of one copy, yet neither depends on the other.
func TestGetClones(t *testing.T) {
	if !inside(t) {
		return
	}
	d, err := durability.NewDiskOf(t.Context(), "xfs", t.TempDir(), 3<<30)
	if err != nil {
		t.Skipf("this kernel may lack XFS: %v", err)
	}
	defer d.Unmount()
	film := make([]byte, 256<<20+12345)
	rand.NewChaCha8([32]byte{}).Read(film)
	files := map[string][]byte{"film": film}
	seed, home := newCampaign(t, t.TempDir()), newCampaign(t, filepath.Join(d.Dir, "repo"))
	run := func(args ...string) string {
		t.Helper()
		said, err := home.Node.Command(t.Context(), args...)
		if err != nil {
			t.Fatal(err)
		}
		return said
	}
	daemon(t, seed)
	daemon(t, home)
	if err := home.Node.Connect(t.Context(), seed.Node.Addr()); err != nil {
		t.Fatal(err)
	}
	ref, out := publish(t, seed, files)+"/film", filepath.Join(d.Dir, "film")
	before := freeSpace(t, d.Dir)
	run("get", ref, "-o", out)
	stop(t, seed)
	stop(t, home)
	losePower(t, d)
	wantVersions(t, d.Dir, files, files)
	if used := before - freeSpace(t, d.Dir); used > int64(len(film))*11/10 {
		t.Errorf("a download of %d bytes takes %d", len(film), used)
	}

	edited, err := os.OpenFile(out, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer edited.Close()
	edit := bytes.Repeat([]byte("edit"), 1<<20)
	copy(film, edit)
	if _, err := edited.Write(edit); err != nil {
		t.Fatal(err)
	}
	// Without a state, a restore pins every block that nothing links to. No filler may be among them.
	restored := filepath.Join(t.TempDir(), "repo")
	run("restore", filepath.Join(home.Node.Repo, "blocks", "segments"), "--repo", restored)
	if pins := strings.Fields(run("pin", "ls", "-q", "--repo", restored)); len(pins) != 1 || !strings.HasPrefix(ref, pins[0]) {
		t.Errorf("the segments restore as %v, want the root of %s", pins, ref)
	}
	run("verify")
	run("gc")
	wantVersions(t, d.Dir, files, files)
}

func freeSpace(t *testing.T, dir string) int64 {
	t.Helper()
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	return int64(st.Bfree) * int64(st.Bsize)
}
