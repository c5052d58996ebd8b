package env

import (
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// A service without $HOME has the same repo as its user.
func TestRepoWithoutHome(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("there is no $HOME")
	}
	u, err := user.Current()
	if err != nil || u.HomeDir == "" || u.HomeDir == "/" {
		t.Skip("this user has no home folder")
	}
	t.Setenv("HOME", "")
	t.Setenv("XDG_DATA_HOME", "")
	got, err := defaultRepo()
	if err != nil || !strings.HasPrefix(got, u.HomeDir+string(filepath.Separator)) {
		t.Errorf("got %s, %v, want it in %s", got, err, u.HomeDir)
	}
}
