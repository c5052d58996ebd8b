package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// ownCommands returns the commands that do something, without groups and cobra's completion.
func ownCommands() []*cobra.Command {
	return slices.DeleteFunc(allCommands(helpRoot()), func(cmd *cobra.Command) bool {
		isGroup := cmd.HasSubCommands() && cmd.Args == nil
		return isGroup || strings.HasPrefix(shortPath(cmd), "completion")
	})
}

func TestEveryCommandDeclaresItsEffect(t *testing.T) {
	for _, cmd := range ownCommands() {
		if len(cmd.Annotations) == 0 {
			t.Errorf("%s does not declare whether it writes: set its Annotations to env.Reads, env.Writes or env.Serves", cmd.CommandPath())
		}
	}
}

// readingLines has the arguments of the reading commands that need any, and the flags that make a command read.
func readingLines(folder, head, name string) map[string]string {
	return map[string]string{
		"cat": folder + "/file", "ls": folder, "get": folder + " -o got", "car export": folder, "find": folder, "backup": "second",
		"gc": "--dry-run", "man": "man", "config get": "network", "config explain": "network", "pubsub sub": "topic",
		"diff": folder + " folder", "mount": folder + " mounted",
		"key export": "site site.key", "name resolve": name, "shares versions": "folder",
		"doc get": "notes", "doc at": "notes " + head, "doc log": "notes", "doc export": "notes notes.car", "doc writers": "notes",
		"doc cat": "notes /file", "doc attachments": "notes", "doc watch": "notes", "doc changes": "notes",
		"doc keeper ls": "notes", "workspace keeper ls": "acme", "workspace members": "acme", "workspace status": "acme", "workspace watch": "acme",
		"workspace trash": "acme", "workspace title": "acme", "workspace former": "acme", "workspace creator": "acme plan",
		"workspace export": "acme files", "workspace ownership": "acme", "workspace twins": "acme", "workspace delivery": "acme",
	}
}

func TestReadingCommandsLeaveABackupUnchanged(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("folder", 0o700), os.WriteFile("folder/file", []byte("hello"), 0o600)); err != nil {
		t.Fatal(err)
	}
	prepare := func(line string) string {
		out, code := runUntil(t, time.Minute, "--repo repo "+line)
		if code != control.CodeOK {
			t.Fatalf("%s: %s", line, out)
		}
		return strings.TrimSpace(out)
	}
	prepare("init")
	folder, name := prepare("add -q folder"), prepare("key gen -q site")
	prepare("name publish --key site " + folder)
	created := strings.Fields(prepare("doc create -q --private notes"))
	head := created[slices.IndexFunc(created, func(word string) bool { return strings.HasPrefix(word, "bafy") })] // the ID names the first commit
	prepare("doc attach notes /file folder/file")
	prepare("workspace create acme")
	prepare("workspace add acme plan")
	prepare("share --live --remember folder")
	prepare("backup saved")
	before := fingerprint(t, "saved")
	lines := readingLines(folder, head, name)
	for _, cmd := range ownCommands()[1:] {
		name := shortPath(cmd)
		if !env.OnlyReads(cmd) && lines[name] == "" {
			continue
		}
		if name == "mount" && !mayMount(t.TempDir()) {
			continue
		}
		limit, want := time.Minute, []control.Code{control.CodeOK, control.CodeUnreachable} // some need a daemon
		if name == "doc watch" || name == "doc changes" || name == "workspace watch" || name == "mount" {
			limit, want = time.Second, []control.Code{control.CodeOK, control.CodeTimeout}
		}
		if out, code := runUntil(t, limit, "--repo saved "+name+" "+lines[name]); !slices.Contains(want, code) {
			t.Errorf("%s exits with %d: %s", name, code, out)
		}
		if after := fingerprint(t, "saved"); after != before {
			t.Fatalf("%s has changed the backup from\n%sto\n%s", name, before, after)
		}
	}
	prepare("backup saved")
}

// runUntil runs a command line in this process, and returns both its outputs.
func runUntil(t *testing.T, limit time.Duration, line string) (string, control.Code) {
	var out bytes.Buffer
	code := env.Run(strings.Fields(line), strings.NewReader(""), &out, &out, func(ctx context.Context, a *env.Env) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		root := newRoot(a)
		root.SetArgs(strings.Fields(line))
		return root.ExecuteContext(ctx)
	})
	return out.String(), control.Code(code)
}

// fingerprint lists the names and contents below dir.
func fingerprint(t *testing.T, dir string) string {
	var list strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = os.ReadFile(path)
		}
		fmt.Fprintf(&list, "%s %x\n", path, sha256.Sum256(data))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list.String()
}
