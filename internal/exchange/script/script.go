// Package script runs the test scripts that specify a state machine. Each line is a command or
// a # comment, with the machine's expected actions indented below it.
package script

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A Player starts a machine that prints its actions to out, and returns a function that gives it a command.
type Player func(t *testing.T, out io.Writer) func(words []string)

// Run plays testdata/*.txt. With rewrite it replaces the expected actions with the machine's.
func Run(t *testing.T, rewrite bool, start Player) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(want), start)
			if rewrite {
				if err := os.WriteFile(f, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("the machine does:\n%s", got)
			}
		})
	}
}

func play(t *testing.T, script string, start Player) string {
	var out strings.Builder
	command := start(t, &out)
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, "\t") {
			continue
		}
		out.WriteString(line)
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			command(words)
		}
	}
	return out.String()
}
