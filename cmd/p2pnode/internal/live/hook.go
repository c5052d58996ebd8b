package live

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// hookedName is the mirror's record of the hook's last success.
	hookedName = "hooked"
	// outputWait is how long a hook's output is awaited after its end. A server that it has started may hold the pipe.
	outputWait = time.Second
)

// A Hook is the user's shell command. It runs after an update and is retried until it succeeds, even across restarts.
// All that it learns of the version is the CID and the sequence number, from its environment. The zero Hook does
// nothing.
type Hook struct {
	Command string
	Dir     string // the followed folder; absolute
	WorkDir string // of the command; absolute, or "" for that of this process
	Basis   string // a change of it makes the hook due, as a new version does
	Output  io.Writer
}

// Check refuses a command that could run the publisher's files by accident: its working directory or its program lies
// in the followed folder.
func (h Hook) Check() error {
	words := strings.Fields(h.Command)
	if len(words) == 0 {
		return nil
	}

	// A program name without a folder is left to the shell's search, and is not checked.
	paths := []string{h.WorkDir}
	if program := strings.Trim(words[0], `"'`); filepath.Base(program) != program {
		if !filepath.IsAbs(program) {
			program = filepath.Join(h.WorkDir, program)
		}
		paths = append(paths, program)
	}

	// Compare each path, and every folder above it, with the followed folder.
	folder, _ := os.Stat(h.Dir)
	for _, path := range paths {
		at, _ := filepath.Abs(path)
		if real, err := filepath.EvalSymlinks(at); err == nil {
			at = real
		}
		for below := ""; at != below; at, below = filepath.Dir(at), at {
			if info, _ := os.Stat(at); at == h.Dir || os.SameFile(info, folder) {
				return fmt.Errorf("the publisher controls %s; keep the program, and start follow, outside that folder", h.Dir)
			}
		}
	}
	return nil
}

func (h Hook) record(v node.Version) string { return fmt.Sprintln(v.Cid, h.Basis, h.Command) }

func (h Hook) isDue(m *mirror.Mirror, v node.Version) bool {
	text, _ := os.ReadFile(m.State(hookedName))
	return h.Command != "" && string(text) != h.record(v)
}

// expect deletes the record of the last success before an update to v. Otherwise the hook would not run if the folder
// returned to the recorded version before the hook had succeeded for v.
func (h Hook) expect(m *mirror.Mirror, v node.Version) {
	if h.isDue(m, v) {
		_ = os.Remove(m.State(hookedName)) // there may be none
	}
}

func (h Hook) run(ctx context.Context, m *mirror.Mirror, v node.Version) error {
	if !h.isDue(m, v) {
		return nil
	}
	cmd := shell(ctx, h.Command)
	cmd.Dir = h.WorkDir
	cmd.Env = append(cmd.Environ(), "FOLLOW_DIR="+h.Dir, "FOLLOW_CID="+v.Cid.String(), fmt.Sprint("FOLLOW_SEQUENCE=", v.Sequence))
	cmd.Stdout = h.Output
	cmd.Stderr = h.Output
	cmd.WaitDelay = outputWait
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("run %s: %w", h.Command, err)
	}
	return outfile.Write(m.State(hookedName), []byte(h.record(v)), outfile.Options{Mode: 0o600})
}
