//go:build linux && (amd64 || arm64)

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	filledCommits = 50_000  // 100,000 entries
	erasedCommits = 140_000 // 50 MB of keys and values
	fillGroup     = 100     // commits in a transaction of fill
	rateTime      = 3 * time.Second
	settleTime    = 2 * time.Second
)

// fill writes the commits after from, up to to.
func fill(e engine, from, to int) error {
	var changes []change
	for n := from + 1; n <= to; n++ {
		changes = append(changes, document(n)...)
		if n%fillGroup != 0 && n != to {
			continue
		}
		if err := e.commit(changes); err != nil {
			return err
		}
		changes = nil
	}
	return nil
}

// settle returns once the process has written nothing for settleTime. No engine lets us await its background merges.
func settle() {
	for {
		before := readProc("io")["write_bytes"]
		time.Sleep(settleTime)
		if readProc("io")["write_bytes"] == before {
			return
		}
	}
}

func measureRate(e engine) error {
	if err := fill(e, 0, filledCommits); err != nil {
		return err
	}
	var last atomic.Int64
	last.Store(filledCommits)
	for _, writers := range []int{1, 64} {
		settle()
		first, began := last.Load(), time.Now()
		var group errgroup.Group
		for range writers {
			group.Go(func() (err error) {
				for err == nil && time.Since(began) < rateTime {
					err = e.commit(document(int(last.Add(1))))
				}
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		fmt.Printf("Synced commits a second, %d writing\t%.0f\n", writers, float64(last.Load()-first)/time.Since(began).Seconds())
	}
	return nil
}

// measureMemory prints how far the resident set has grown since the status before, once all entries were written and read.
func measureMemory(e engine, before map[string]float64) error {
	if err := errors.Join(fill(e, 0, filledCommits), e.scan(func(_, _ []byte) {})); err != nil {
		return err
	}
	settle()
	debug.FreeOSMemory()
	after := readProc("status")
	growth := func(field string) float64 { return (after[field] - before[field]) * 1024 / 1e6 }
	fmt.Printf("Memory for 100,000 entries: peak, MB\t%.0f\n", growth("VmHWM"))
	fmt.Printf("… idle, MB\t%.0f\n", growth("VmRSS"))
	fmt.Printf("… idle without mapped files, MB\t%.0f\n", growth("RssAnon"))
	return nil
}

// readProc returns the numbers in a file of /proc/self.
func readProc(name string) map[string]float64 {
	text, _ := os.ReadFile("/proc/self/" + name) // a kernel without it shows as zeros
	numbers := make(map[string]float64)
	for line := range strings.Lines(string(text)) {
		field, rest, _ := strings.Cut(line, ":")
		var n float64
		if _, err := fmt.Sscan(rest, &n); err == nil {
			numbers[field] = n
		}
	}
	return numbers
}

// measureErasure deletes an old and a recent value, and prints the files that still hold them.
func measureErasure(e engine, dir string) error {
	old := change{[]byte(secretPrefix + "old"), []byte(rand.Text())}
	recent := change{[]byte(secretPrefix + "recent"), []byte(rand.Text())}
	err := errors.Join(
		fill(e, 0, erasedCommits/2), e.commit([]change{old}),
		fill(e, erasedCommits/2, erasedCommits), e.commit([]change{recent}),
		e.commit([]change{{key: old.key}, {key: recent.key}}))
	if err != nil {
		return err
	}
	settle()
	fmt.Printf("Files with a deleted value (old / recent)\t%s / %s\n", holders(dir, old.value), holders(dir, recent.value))
	before := readProc("io")["write_bytes"]
	if err := e.purge(); err != nil {
		return err
	}
	settle()
	fmt.Printf("… after the purge\t%s / %s\n", holders(dir, old.value), holders(dir, recent.value))
	fmt.Printf("… MB that the purge writes, with 50 MB of entries\t%.1f\n", (readProc("io")["write_bytes"]-before)/1e6)
	return nil
}

// holders lists the extensions of the files that contain a value.
func holders(dir string, value []byte) string {
	var found []string
	files, err := readFiles(dir)
	if err != nil {
		return err.Error()
	}
	for _, f := range files {
		if bytes.Contains(f.data, value) {
			found = append(found, filepath.Ext(f.name))
		}
	}
	if len(found) == 0 {
		return "none"
	}
	return strings.Join(found, " ")
}

// cost returns the rows that a job prints, with its database on the disk.
func (b bench) cost(ctx context.Context, job string) ([]cell, error) {
	dir, err := os.MkdirTemp("", "engines")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	out, err := process.Run(ctx, b.child(job, dir))
	if err != nil {
		return nil, err
	}
	var cells []cell
	for line := range strings.Lines(out) {
		row, value, ok := strings.Cut(strings.TrimSpace(line), "\t")
		if !ok {
			return nil, errors.New(line)
		}
		cells = append(cells, cell{row, value})
	}
	return cells, nil
}

// size builds a program that uses only this engine, and one that uses none. It needs the source in the current folder.
func (b bench) size(ctx context.Context) ([]cell, error) {
	name := strings.ToLower(b.engine)
	open := "open" + strings.ToUpper(name[:1]) + name[1:]
	without, errWithout := b.build(ctx, "", "engine.go")
	with, errWith := b.build(ctx, "e, _ := "+open+`(""); e.commit(nil); e.scan(nil); e.purge(); e.close()`, "engine.go", name+".go")
	return []cell{{"Added to a stripped binary without cgo, MB", fmt.Sprintf("%.1f", float64(with-without)/1e6)}}, errors.Join(errWithout, errWith)
}

// build returns the size of a program of some source files and the body of a main function.
func (b bench) build(ctx context.Context, body string, sources ...string) (int64, error) {
	text := []byte("package main\nimport \"fmt\"\nfunc main() { fmt.Println(); " + body + " }")
	files := []file{{"main.go", text}}
	for _, name := range sources {
		text, err := os.ReadFile(name)
		if err != nil {
			return 0, err
		}
		files = append(files, file{name, text})
	}
	dir, err := writeFiles(b.scratch, files)
	if err != nil {
		return 0, err
	}
	binary := filepath.Join(dir, "program")
	args := []string{"build", "-ldflags=-s -w", "-o", binary}
	for _, f := range files {
		args = append(args, filepath.Join(dir, f.name))
	}
	if _, err := process.Run(ctx, process.Command{Path: "go", Args: args, Env: []string{"CGO_ENABLED=0"}}); err != nil {
		return 0, err
	}
	info, err := os.Stat(binary)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
