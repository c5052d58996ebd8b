package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// onTerminal runs the program with a pseudo-terminal for its output, and returns what arrives there.
func onTerminal(t *testing.T, args ...string) string {
	t.Helper()
	master, screen := testbed.OpenTerminal(t)
	run(append(args, "--progress", "none"), strings.NewReader(""), screen, screen)
	screen.Close()
	shown, _ := io.ReadAll(master) // ends with EIO
	return strings.ReplaceAll(string(shown), "\r\n", "\n")
}

func TestControlCharactersAreEscaped(t *testing.T) {
	const text, escaped = "a\x1b[2J\u009b\u202e\x7f\tb\n", `a\u001b[2J\u009b\u202e\u007f` + "\tb\n"
	const controls = "\x1b\u009b\u202e\x7f"
	t.Setenv(env.RepoVar, t.TempDir())
	var cid strings.Builder
	run([]string{"add", "-q", "-"}, strings.NewReader(text), &cid, io.Discard)
	program("doc", "create", "--public", "notes")
	program("doc", "set", "notes", "/"+controls, text)

	for _, content := range [][]string{{"cat", strings.TrimSpace(cid.String())}, {"doc", "get", "notes", "/" + controls}} {
		if _, piped, _ := program(content...); piped != text {
			t.Errorf("%q: a pipe gets %q, want %q", content, piped, text)
		}
		if shown := onTerminal(t, content...); shown != escaped {
			t.Errorf("%q: a terminal gets %q, want %q", content, shown, escaped)
		}
	}
	for _, args := range [][]string{
		{"doc", "get", "notes"},
		{"doc", "get", "notes", "--json"},
		{"doc", "get", "notes", "/missing" + controls, "--json"},
	} {
		_, stdout, stderr := program(args...)
		if all := stdout + stderr + onTerminal(t, args...); strings.ContainsAny(all, controls) || !strings.Contains(stdout, `\u009b`) {
			t.Errorf("%q prints %q", args, all)
		}
	}
}
