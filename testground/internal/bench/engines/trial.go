//go:build linux && (amd64 || arm64)

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	// sessions is the number of processes that age a database. Each leaves a table, too few for a merge to begin.
	sessions = 4
	// parallel is the number of trials at a time. It exceeds the cores because hanging trials only wait.
	parallel = 8
	// outputMax is about the bytes of a child's messages that -v shows.
	outputMax = 300
)

// child returns the command that runs a job of runChild.
func (b bench) child(job, dir string, numbers ...int) process.Command {
	args := []string{childArgument, b.engine, job, dir}
	for _, n := range numbers {
		args = append(args, strconv.Itoa(n))
	}
	return process.Command{Path: b.self, Args: args}
}

// An ending says how a child has ended.
type ending string

const (
	succeeded ending = "succeeded"
	failed    ending = "failed" // the engine has returned an error
	crashed   ending = "crashed"
	hung      ending = "hung"
)

// A result is the end of a child.
type result struct {
	ending ending
	head   int // the last that it has printed; 0 for none
	output string
}

// await waits for a child. It hangs if it outlasts the patience, or once spinning reports true.
func (b bench) await(p *process.Process, spinning func() bool) result {
	began := time.Now()
	for time.Since(began) < b.patience && !spinning() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-p.Done():
			if p.Wait() != nil {
				return readOutput(p, crashed)
			}
			return readOutput(p, succeeded)
		}
	}
	p.Kill()
	return readOutput(p, hung)
}

// readOutput reads the lines of a child that has ended.
func readOutput(p *process.Process, e ending) result {
	r := result{ending: e}
	_, _ = p.Await(context.Background(), func(line string) bool { // no line matches, so it visits all
		if number, ok := strings.CutPrefix(line, "head "); ok {
			r.head, _ = strconv.Atoi(number)
			return false
		}
		if strings.HasPrefix(line, "error ") && r.ending == succeeded {
			r.ending = failed
		}
		if len(r.output) < outputMax {
			r.output += line + " "
		}
		return false
	})
	return r
}

// run runs a child without a fault.
func (b bench) run(ctx context.Context, job, dir string, numbers ...int) (result, error) {
	p, err := process.Start(ctx, b.child(job, dir, numbers...))
	if err != nil {
		return result{}, err
	}
	return b.await(p, func() bool { return false }), nil
}

// age returns the files of a closed database with a number of commits.
func (b bench) age(ctx context.Context, commits int) ([]file, error) {
	dir, err := writeFiles(b.scratch, nil)
	if err != nil {
		return nil, err
	}
	each := commits / sessions
	for i := range sessions {
		if _, err := process.Run(ctx, b.child("write", dir, i*each, each, each)); err != nil {
			return nil, err
		}
	}
	files, err := readFiles(dir)
	if err != nil {
		return nil, err
	}
	r, err := b.run(ctx, "check", dir)
	if err == nil && (r.ending != succeeded || r.head != commits) {
		err = fmt.Errorf("check the aged database: %+v", r)
	}
	return files, err
}

// count runs n trials, and returns a row for each of the findings that they can return.
func count(n, limit int, findings []string, trial func(i int) ([]string, error)) ([]cell, error) {
	var mu sync.Mutex
	counts := make(map[string]int)
	var group errgroup.Group
	group.SetLimit(limit)
	for i := range n {
		group.Go(func() error {
			found, err := trial(i)
			mu.Lock()
			defer mu.Unlock()
			for _, f := range found {
				counts[f]++
			}
			return err
		})
	}
	err := group.Wait()
	var cells []cell
	for _, f := range findings {
		cells = append(cells, cell{"… " + f, strconv.Itoa(counts[f])})
	}
	return cells, err
}

type file struct {
	name string
	data []byte
}

func readFiles(dir string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an open database may remove a file meanwhile
			return nil, err
		}
		files = append(files, file{e.Name(), data})
	}
	return files, nil
}

// writeFiles makes a new folder in parent.
func writeFiles(parent string, files []file) (dir string, err error) {
	dir, err = os.MkdirTemp(parent, "db")
	if err != nil {
		return "", err
	}
	for _, f := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, f.name), f.data, 0o600))
	}
	return dir, err
}
