//go:build campaign

package durability_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/campaign/durability"
)

// folderVersion returns the files of a folder. Each version changes the small files, and one leaf of the large one.
func folderVersion(version int) map[string][]byte {
	noise := func(seed, size int) []byte {
		b := make([]byte, size)
		rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)}).Read(b)
		return b
	}
	files := map[string][]byte{"large": append(noise(0, 6<<20), noise(version+1, 1<<20)...)}
	const small = 600 // most of them are synced in groups
	for i := range small {
		files[fmt.Sprintf("%d/%d", i%4, i)] = noise(small*version+i, 5000)
	}
	return files
}

// TestGetIsStruck kills a get onto an older copy, with or without a power loss, in place and through the repo.
// Every name then has its old or its new bytes, and the repeated get is complete and durable.
func TestGetIsStruck(t *testing.T) {
	if !inside(t) {
		return
	}
	count, rnd := replayable(t, 4, 200)
	d, seed, home := newDisk(t), newCampaign(t, t.TempDir()), newCampaign(t, t.TempDir())
	daemon(t, seed)
	daemon(t, home)
	if err := home.Node.Connect(t.Context(), seed.Node.Addr()); err != nil {
		t.Fatal(err)
	}
	out, took := filepath.Join(d.Dir, "out"), strikeMax
	var old map[string][]byte
	for cycle := range count {
		files := folderVersion(cycle)
		args := []string{"--repo", home.Node.Repo, "get", publish(t, seed, files), "-o", out, fmt.Sprintf("--in-place=%t", cycle%2 == 0)}
		get := exec.CommandContext(t.Context(), *binaryFlag, args...)
		if err := get.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Duration(rnd.Int64N(int64(took))))
		strike(t, d, get, cycle%4 < 2)
		wantVersions(t, out, files, old)
		began := time.Now()
		if said, err := exec.CommandContext(t.Context(), *binaryFlag, args...).CombinedOutput(); err != nil {
			t.Fatalf("cycle %d: %v: %s", cycle, err, said)
		}
		took = time.Since(began) * 3 / 2
		losePower(t, d)
		wantVersions(t, out, files, files)
		old = files
	}
}

// publish adds a folder, and returns its CID.
func publish(t *testing.T, c *durability.Campaign, files map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	defer os.RemoveAll(dir)
	for name, data := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, data, 0o666)); err != nil {
			t.Fatal(err)
		}
	}
	root, err := c.Node.Command(t.Context(), "add", "-q", dir)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(root)
}

// strike kills a command. A power loss comes first, and after a sync of another file, which commits the renames.
func strike(t *testing.T, d *durability.Disk, cmd *exec.Cmd, power bool) {
	t.Helper()
	var err error
	if power {
		var f *os.File
		if f, err = os.CreateTemp(d.Dir, ""); err == nil {
			err = errors.Join(f.Sync(), f.Close(), d.CutPower())
		}
	}
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
	if power {
		err = errors.Join(err, d.Unmount(), d.Mount(t.Context()))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// wantVersions wants each file in one of two versions. It may be missing only if the older lacks it.
func wantVersions(t *testing.T, dir string, newer, older map[string][]byte) {
	t.Helper()
	for name, want := range newer {
		got, err := os.ReadFile(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) && older[name] == nil {
			continue
		}
		if err != nil || !bytes.Equal(got, want) && (older[name] == nil || !bytes.Equal(got, older[name])) {
			t.Fatalf("%s has %d bytes of no version; %v", name, len(got), err)
		}
	}
}
