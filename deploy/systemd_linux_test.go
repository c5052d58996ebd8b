package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A script that fails leaves the package half configured, and apt repeats it at every later run.
func TestPackageScriptsOutliveAFailingService(t *testing.T) {
	dir := t.TempDir()
	for name, body := range map[string]string{"getent": "exit 0", "systemctl": "exit 1"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+body+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"after-install": "did not restart", "before-remove": "could not be stopped"} {
		script, err := os.ReadFile(filepath.Join("systemd", name))
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("sh", "-c", strings.NewReplacer("/run/systemd/system", dir, "/var/lib/p2pnode", dir).Replace(string(script)))
		cmd.Env = []string{"PATH=" + dir}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, and it prints %q", name, err, out)
		}
	}
}
