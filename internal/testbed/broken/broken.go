// Package broken lists seeded mistakes in the product, each with the simulation that must find it.
// They prove that the simulations can fail.
//
// A mistake is a search and replace that `go build -overlay` applies; the product's source contains
// none of it. Unlike mutation testing, the list is short: it has realistic mistakes that a simulated
// network should find.
//
// Invariant: the replaced text occurs exactly once in its file, or the result is an *AnchorError.
package broken

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Program is what there is to build.
const Program = "./testground"

// Bug is a mistake, and where it is found.
type Bug struct {
	Name  string
	Doc   string // one line: what is wrong
	Edits []Edit

	// Scenario, Peers, Seed and Set are a run that passes without the mistake, and
	// fails with it.
	Scenario string
	Peers    int
	Seed     uint64
	Set      map[string]string
	// Package and Test are a test instead, of what networks show late or by chance.
	Package, Test string
	// Tries is how many runs it may take, with the seeds that follow, for the order of
	// goroutines is not the seed's; 0 is one.
	Tries int
	// Shows is what the run says then, among others, lest something else is found: a
	// regular expression.
	Shows string
}

// Edit changes a file of the module.
type Edit struct {
	File   string // from the module's root
	Anchor string
	With   string
}

// AnchorError tells that the source is not what a mistake was made for.
type AnchorError struct {
	Bug   string
	Edit  Edit
	Count int // how often the anchor is there
}

func (e *AnchorError) Error() string {
	return fmt.Sprintf("break %s: in %s, %q is there %d times, want once", e.Bug, e.Edit.File, e.Edit.Anchor, e.Count)
}

// Files returns the changed files of the module in root, by path from there.
func (b Bug) Files(root string) (map[string][]byte, error) {
	files := make(map[string][]byte)
	for _, e := range b.Edits {
		text, known := files[e.File]
		if !known {
			var err error
			if text, err = os.ReadFile(filepath.Join(root, filepath.FromSlash(e.File))); err != nil {
				return nil, fmt.Errorf("break %s: %w", b.Name, err)
			}
		}
		if n := bytes.Count(text, []byte(e.Anchor)); n != 1 {
			return nil, &AnchorError{Bug: b.Name, Edit: e, Count: n}
		}
		files[e.File] = bytes.Replace(text, []byte(e.Anchor), []byte(e.With), 1)
	}
	return files, nil
}

// Build builds the simulations of the module in root with the mistake, in dir, and
// returns the program's path.
func (b Bug) Build(ctx context.Context, root, dir string) (binary string, err error) {
	overlay, err := b.overlay(root, dir)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(dir, b.Name)
	cmd := exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-overlay", overlay, "-o", binary, Program)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build with %s: %w\n%s", b.Name, err, out)
	}
	return binary, nil
}

// RunTest runs the mistake's test in the module in root, with the mistake by way of dir, or without
// it if dir is empty. It returns what a test that fails has said, and nothing of one that passes.
func (b Bug) RunTest(ctx context.Context, root, dir string, flags ...string) (said string, err error) {
	args := []string{"test", "-tags=campaign", "-count=1"}
	if dir != "" {
		overlay, err := b.overlay(root, dir)
		if err != nil {
			return "", err
		}
		args = append(args, "-overlay", overlay)
	}
	args = append(args, "-run", "^"+b.Test+"$", "./"+b.Package)
	cmd := exec.CommandContext(ctx, "go", append(args, flags...)...)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "P2PNODE_LONG=1") // a skipped test would pass
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return "", nil
	case bytes.Contains(out, []byte("--- FAIL: "+b.Test)):
		return string(out), nil
	}
	return "", fmt.Errorf("test %s: %w\n%s", b.Name, err, out)
}

// overlay writes the changed files, and what has them put in place of the originals.
func (b Bug) overlay(root, dir string) (name string, err error) {
	files, err := b.Files(root)
	if err != nil {
		return "", err
	}
	replace := make(map[string]string)
	for file, text := range files {
		to := filepath.Join(dir, b.Name+"-"+strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(to, text, 0o666); err != nil {
			return "", fmt.Errorf("break %s: %w", b.Name, err)
		}
		replace[filepath.Join(root, filepath.FromSlash(file))] = to
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", fmt.Errorf("break %s: %w", b.Name, err)
	}
	name = filepath.Join(dir, b.Name+".json")
	if err := os.WriteFile(name, text, 0o666); err != nil {
		return "", fmt.Errorf("break %s: %w", b.Name, err)
	}
	return name, nil
}

// Root is the folder of the module that the working directory is in.
func Root(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/p2pnode/p2pnode").Output()
	if err != nil {
		return "", fmt.Errorf("find the module's source: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}
