package extract

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

func texts(text string, paths ...string) map[string][]byte {
	tree := make(map[string][]byte)
	for _, at := range paths {
		tree[at] = []byte(text + at)
	}
	return tree
}

// aclFor returns an ACL that admits the owner and one more user.
func aclFor(uid uint32) []byte {
	const noID = 1<<32 - 1
	return must.Get(binary.Append(nil, binary.LittleEndian, []uint32{2, 7<<16 | 1, noID, 7<<16 | 2, uid, 4, noID, 7<<16 | 16, noID, 32, noID}))
}

func protection(name string) string {
	st := must.Get(os.Stat(name)).Sys().(*syscall.Stat_t)
	text := fmt.Sprintf("%o %d:%d", st.Mode, st.Uid, st.Gid)
	for _, attr := range []string{"system.posix_acl_access", "system.posix_acl_default", "user.tag"} {
		value := make([]byte, 100)
		n, _ := unix.Getxattr(name, attr, value)
		text += fmt.Sprintf(" [%x]", value[:max(n, 0)])
	}
	return text
}

// Existing files keep their protection, and new ones get what the kernel would give them in their folder.
func TestProtection(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		secret, team := transfertest.Put(out, "team/secret", "old"), filepath.Join(out, "team")
		plain := transfertest.Put(out, "plain/old", "old")
		err := errors.Join(os.Chown(secret, 1001, 1002), os.Chown(team, 1003, 1004), os.Chown(out, 0, 1005), os.Chmod(plain, 0o404),
			os.Chmod(team, 0o770|fs.ModeSetgid), os.Chmod(out, 0o770|fs.ModeSetgid), unix.Setxattr(secret, "user.tag", []byte("red"), 0),
			unix.Setxattr(secret, "system.posix_acl_access", aclFor(1), 0), unix.Setxattr(team, "system.posix_acl_default", aclFor(2), 0),
			unix.Setxattr(out, "system.posix_acl_default", aclFor(3), 0))
		if err != nil {
			t.Skipf("needs root and ACLs: %v", err)
		}
		want := map[string]string{"team": protection(team), "team/secret": protection(secret), "plain/old": protection(plain)}
		for _, dir := range []string{".", "team", "plain"} {
			model := filepath.Join(out, dir, "model")
			must.Do(errors.Join(os.Mkdir(model, 0o777), os.WriteFile(model+"/file", nil, 0o666)))
			want[dir+"/sub"], want[dir+"/sub/new"] = protection(model), protection(model+"/file")
		}
		must.Get(d.run(t, texts("new", "team/secret", "plain/old", "sub/new", "team/sub/new", "plain/sub/new"), out, Options{}))
		for at, want := range want {
			if got := protection(filepath.Join(out, at)); got != want {
				t.Errorf("%s has %s, want %s", at, got, want)
			}
		}
	})
}

func TestUnchangedFilesAndHoles(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		d.layout = transfertest.Layouts()["modes and times"]
		d.layout.Chunk = 256 << 10
		before := must.Get(os.Stat(transfertest.Put(out, "same", "text")))
		tree := map[string][]byte{"same": []byte("text"), "image": slices.Concat(transfertest.Noise(1, 100), make([]byte, 4<<20), transfertest.Noise(2, 100), make([]byte, 1<<20))}
		done := must.Get(d.run(t, tree, out, Options{}))
		wantContent(t, out, tree)
		if now := must.Get(os.Stat(out + "/same")); !os.SameFile(before, now) || !now.ModTime().Equal(before.ModTime()) || done.Unchanged != 1 || done.New != 1 {
			t.Errorf("the unchanged file was touched: %+v", done)
		}
		if size := outdir.Allocated(must.Get(os.Stat(out + "/image"))); size > 100<<10 {
			t.Errorf("the image takes %d bytes", size)
		}
	})
}

func TestDryRunAndSkip(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		old, tree := texts("old", "a", "b", "c"), texts("new", "a", "b/x", "d")
		for at, data := range old {
			transfertest.Put(out, at, string(data))
		}
		tree["c"] = old["c"]
		done := must.Get(d.run(t, tree, out, Options{DryRun: true, Existing: Replace}))
		if got := fmt.Sprint(done.Plan); got != "[{replace a} {displace b/} {create b/x} {create d}]" || done.Unchanged != 1 {
			t.Errorf("%+v", done)
		}
		if done = must.Get(d.run(t, tree, out+"/not/yet", Options{DryRun: true})); done.New != len(tree) {
			t.Errorf("%+v", done)
		}
		if got := transfertest.Files(t, out); len(got) != len(old) {
			t.Errorf("a dry run has left %q", got)
		}
		if done = must.Get(d.run(t, tree, out, Options{Existing: Skip})); done.Existing != 2 || len(done.Kept) > 0 {
			t.Errorf("%+v", done)
		}
		old["d"] = tree["d"]
		wantContent(t, out, old)
	})
}

// A chmod is no edit, and an edit that restores size and time is no chmod.
func TestResumeAfterChmod(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		a, b, tree := transfertest.Put(out, "a", "old"), transfertest.Put(out, "b", "old"), texts("new", "a", "b")
		o := Options{Existing: Replace, Record: Record{Began: transfertest.Begin(out)}, Fault: func() error { return transfertest.ErrKilled }}
		if _, err := d.run(t, tree, out, o); !errors.Is(err, transfertest.ErrKilled) {
			t.Fatal(err)
		}
		then := must.Get(os.Stat(b)).ModTime()
		must.Do(errors.Join(os.Chmod(a, 0o600), os.WriteFile(b, []byte("own"), 0), os.Chtimes(b, then, then)))
		if done := must.Get(d.run(t, tree, out, Options{Existing: Replace})); done.Replaced != 1 || !slices.Equal(done.Kept, []string{"b"}) || must.Get(os.Stat(a)).Mode() != 0o600 {
			t.Errorf("%+v", done)
		}
	})
}

// abandon removes the stage of a refused tar. The other ways find conflicts before they receive a file.
func (d download) abandon(out string) {
	if d.way == "tar" {
		must.Do(RemoveStage(StagesIn(out)[0].Stage))
	}
}

func TestConflictChangesNothing(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		transfertest.Put(out, "a", "olda")
		must.Do(unix.Mkfifo(out+"/pipe", 0o600))
		if _, err := d.run(t, texts("new", "a", "pipe", "z"), out, Options{}); !errors.As(err, new(*ConflictError)) || !strings.Contains(err.Error(), "pipe (") {
			t.Error(err)
		}
		must.Do(os.Remove(out + "/pipe"))
		d.abandon(out)
		wantContent(t, out, texts("old", "a"))
	})
}

func TestMountBelowTheTarget(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		mount := filepath.Dir(transfertest.Put(out, "m/hidden", ""))
		if err := unix.Mount("none", mount, "tmpfs", 0, "size=64k"); err != nil {
			t.Skipf("needs root: %v", err)
		}
		defer unix.Unmount(mount, unix.MNT_DETACH)
		transfertest.Put(out, "m/a", "old")
		tree := texts("new", "a", "m/a", "m/d/b")
		must.Get(d.run(t, tree, out, Options{Existing: Replace}))
		if _, err := d.run(t, map[string][]byte{"a": nil, "m/big": transfertest.Noise(1, 100<<10)}, out, Options{}); !errors.As(err, new(*SpaceError)) {
			t.Error(err)
		}
		d.abandon(out)
		wantContent(t, out, tree)

		must.Do(os.Chmod(mount+"/a", 0o600))
		done := must.Get(d.run(t, texts("newer", "m/a"), out, Options{}))
		if mode := must.Get(os.Stat(mount + "/a")).Mode(); mode != 0o600 || len(done.Moved) != 1 {
			t.Errorf("the successor of the user's file has mode %v: %+v", mode, done)
		}
	})
}

// A download leaves the stage of a running one alone, also of the same content.
func TestConcurrentDownloads(t *testing.T) {
	eachWay(t, func(t *testing.T, d download, out string) {
		tree := texts("new", "a", "b/c")
		must.Get(d.run(t, tree, out, Options{Fault: func() error {
			if done := must.Get(d.run(t, tree, out, Options{})); len(done.Stages) != 1 || !outfile.IsStage(filepath.Base(done.Stages[0])) {
				t.Errorf("%+v", done)
			}
			return nil
		}}))
		wantContent(t, out, tree)
	})
}

// A part that was prepared as a new file still gets the protection of a file that the user saves meanwhile.
func TestLateOlderCopyProtectsItsSuccessor(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	tree := eventfulTar{archiveOf(t, dirEntry("."), entry{name: "a", text: "theirs"}), func() error {
		_ = os.WriteFile(filepath.Join(out, "a"), []byte("mine"), 0o600) // once the folder exists
		return nil
	}}
	must.Get(FromTar(out, tree, Options{}))
	if mode := must.Get(os.Stat(filepath.Join(out, "a"))).Mode(); mode != 0o600 {
		t.Errorf("the downloaded version has mode %v", mode)
	}
}

func TestRecordedModesOverOlderCopies(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for _, c := range []struct{ first, users, second, want fs.FileMode }{
		{first: 0, second: 0o755, want: 0o755},
		{first: 0o755, second: 0, want: 0o644},
		{first: 0o600, second: 0, want: 0o600},
		{first: 0, users: 0o664, second: 0o640, want: 0o660},
		{first: 0o600, second: 0o644, want: 0o644},
		{first: 0o755, second: 0o644, want: 0o644},
		{first: 0o755, users: 0o700, second: 0o755, want: 0o700},
		{first: 0o600, users: 0o640, second: 0o600, want: 0o640},
		{first: 0, users: 0o660, second: 0o755, want: 0o770},
		{first: 0, users: 0o664, second: 0o600, want: 0o600},
		{first: 0o755, users: 0o750, second: 0, want: 0o750},
	} {
		for _, text := range []string{"1", "2"} {
			out, o := t.TempDir(), Options{History: newHistory()}
			must.Get(FromTar(out, archiveOf(t, dirEntry("."), entry{name: "a", text: "1", mode: int64(c.first)}), o))
			if c.users != 0 {
				must.Do(os.Chmod(out+"/a", c.users))
			}
			must.Get(FromTar(out, archiveOf(t, dirEntry("."), entry{name: "a", text: text, mode: int64(c.second)}), o))
			if got := must.Get(os.Stat(out + "/a")).Mode(); got != c.want {
				t.Errorf("%+v, version %s: %v", c, text, got)
			}
		}
	}
}
