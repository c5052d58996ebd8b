package repo

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/windows"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

func TestRepoInAPublicFolder(t *testing.T) {
	sd, err := windows.SecurityDescriptorFromString("D:(A;OICI;FA;;;WD)")
	if err != nil {
		t.Fatal(err)
	}
	everyone, _, _ := sd.DACL()
	for file, staysOpen := range map[string]bool{"config.toml": false, "holiday.jpg": true} {
		dir := t.TempDir()
		err := errors.Join(os.WriteFile(filepath.Join(dir, file), nil, 0o666),
			windows.SetNamedSecurityInfo(dir, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION, nil, nil, everyone, nil))
		if err != nil {
			t.Fatal(err)
		}
		r, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if key := outfile.IsExposed(filepath.Join(dir, "key")); key || r.Exposed != staysOpen || outfile.IsExposed(dir) != staysOpen {
			t.Errorf("beside %s: key exposed %v, folder %v, warning %v", file, key, outfile.IsExposed(dir), r.Exposed)
		}
	}
}
