package outfile

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/windows"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// hold makes the files a and dir\held in a new current folder. It keeps the second open, which forbids deleting it.
func hold(t *testing.T) *os.File {
	t.Chdir(t.TempDir())
	must.Succeed(t, os.Mkdir("dir", 0o777))
	must.Succeed(t, os.WriteFile("a", []byte("new"), 0o666))
	must.Succeed(t, os.WriteFile(`dir\held`, []byte("old"), 0o666))
	f, err := os.OpenFile(`dir\held`, os.O_RDWR, 0)
	must.Succeed(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func wantHeld(t *testing.T, want string) {
	t.Helper()
	if got, err := os.ReadFile(`dir\held`); string(got) != want {
		t.Errorf("the file holds %q, %v; want %q", got, err, want)
	}
}

func TestHeldFiles(t *testing.T) {
	for name, op := range map[string]func() error{
		"rename":     func() error { return Rename(`dir\held`, "b") },
		"replace":    func() error { return Rename("a", `dir\held`) },
		"write":      func() error { return Write(`dir\held`, []byte("new"), Options{}) },
		"remove":     func() error { return Remove(`dir\held`) },
		"remove all": func() error { return RemoveAll("dir") },
	} {
		t.Run(name, func(t *testing.T) {
			f := hold(t)
			synctest.Test(t, func(t *testing.T) {
				if err := op(); !errno.Is(err, errno.InUse) {
					t.Errorf("while a player has the file: %v", err)
				}
				wantHeld(t, "old")
				time.AfterFunc(heldMax/2, func() { f.Close() })
				must.Succeed(t, op())
			})
		})
	}
}

func TestRenameKeepsASaveDuringItsWait(t *testing.T) {
	f := hold(t)
	synctest.Test(t, func(t *testing.T) {
		time.AfterFunc(heldMax/2, func() { f.WriteString("edited"); f.Close() })
		if err := Rename("a", `dir\held`); !errno.Is(err, errno.InUse) {
			t.Errorf("rename: %v", err)
		}
		wantHeld(t, "edited")
	})
}

func TestReadOnlyFileIsReplaced(t *testing.T) {
	hold(t).Close()
	must.Succeed(t, os.Chmod(`dir\held`, 0o444))
	must.Succeed(t, Write(`dir\held`, []byte("newer"), Options{}))
	wantHeld(t, "newer")
	if Rename("missing", `dir\held`) == nil {
		t.Error("a missing file was renamed")
	}
	if info, err := os.Stat(`dir\held`); err != nil || info.Mode() != 0o444 {
		t.Errorf("the attribute is lost: %v, %v", info, err)
	}
	must.Succeed(t, Rename("a", `dir\held`))
	wantHeld(t, "new")
}

func TestPrivateFilesInAPublicFolder(t *testing.T) {
	dir := t.TempDir()
	sd, err := windows.SecurityDescriptorFromString("D:(A;OICI;FA;;;WD)")
	must.Succeed(t, err)
	list, _, _ := sd.DACL()
	must.Succeed(t, windows.SetNamedSecurityInfo(dir, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION, nil, nil, list, nil))
	path := filepath.Join(dir, "key")
	for _, o := range []Options{{}, {Mode: 0o600}, {NewMode: 0o600}} {
		must.Succeed(t, Write(path, nil, o))
		if IsExposed(path) != (o == Options{}) {
			t.Errorf("with %+v, exposed: %v", o, IsExposed(path))
		}
	}
	if Restrict(dir); IsExposed(dir) {
		t.Error("the folder is still exposed")
	}
}
