package runner

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// Batch says how several jobs are run.
type Batch struct {
	AtOnce int
	Keep   string // folder of finished runs, which are not repeated; none if empty
	Force  bool   // skips the check of available memory
}

// RunAll runs jobs and hands each run to done, one at a time, with the index of its job. The others go on
// when one fails; an error means that not all were run. A kept run has its summaries, but no Values.
func (c CLI) RunAll(ctx context.Context, jobs []Job, b Batch, done func(i int, run report.Run, trace string)) error {
	if err := c.admitAll(jobs, b); err != nil {
		return err
	}

	c, remove, err := c.Prepared(ctx, jobs[0].Exact)
	defer remove()
	if err != nil {
		return err
	}

	// Cached runs record their build. Those of another build are still used, but cause a warning.
	kept := runCache{dir: b.Keep}
	if b.Keep != "" {
		kept.build = checksum(c.Child[0])
	}

	var mu sync.Mutex // guards done and the following
	finished, foreign := 0, 0
	var tasks errgroup.Group
	tasks.SetLimit(b.AtOnce)
	for i, j := range jobs {
		tasks.Go(func() (err error) {
			if ctx.Err() != nil {
				return nil
			}
			run, found := kept.load(j)
			trace := ""
			if !found {
				run, trace = c.Supervised(ctx, j, &Progress{})
				err = kept.save(j, run.Run)
			}

			mu.Lock()
			defer mu.Unlock()
			if run.Result != measure.Interrupted {
				finished++
			}
			if found && run.Versions[buildVersion] != kept.build {
				foreign++
			}
			done(i, run, trace)
			return err
		})
	}

	err = tasks.Wait()
	if foreign > 0 {
		fmt.Fprintf(c.Errs, "warning: %d of %d runs were kept from another build of this program; delete %s to repeat them\n", foreign, len(jobs), b.Keep)
	}
	if finished < len(jobs) {
		err = errors.Join(err, fmt.Errorf("%d of %d runs finished", finished, len(jobs)))
	}
	return err
}

// admitAll refuses a batch before its first run if any of its jobs cannot be run.
func (c CLI) admitAll(jobs []Job, b Batch) error {
	if b.AtOnce < 1 {
		return Usagef("-jobs: %d, want at least 1", b.AtOnce)
	}
	if err := checkAll(jobs); err != nil {
		return err
	}
	if err := MakeCache(b.Keep); err != nil {
		return err
	}
	largest := slices.MaxFunc(jobs, func(a, b Job) int { return cmp.Compare(a.EstimateMB(), b.EstimateMB()) })
	return c.Admit(largest, Outputs{Force: b.Force}, min(b.AtOnce, len(jobs)))
}

// checkAll returns the error of the first job that cannot be run.
func checkAll(jobs []Job) error {
	for _, j := range jobs {
		if err := j.Check(); err != nil {
			return err
		}
	}
	return nil
}

// MakeCache creates the folder of -keep, if there is one.
func MakeCache(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return Usagef("-keep: %w", err)
	}
	return nil
}

// runCache stores finished runs, each as a file that the replay command accepts.
type runCache struct {
	dir   string // keeps nothing if empty
	build string // checksum of this program
}

const buildVersion = "build"

func (s runCache) file(j Job) string {
	sum := sha256.Sum256([]byte(strings.Join(j.CacheKey(), "\x00") + checksum(j.Values["latency"])))
	return filepath.Join(s.dir, fmt.Sprintf("%s-seed-%d-%x.json", j.Scenario.Name, j.Seed, sum[:8]))
}

func (s runCache) load(j Job) (report.Run, bool) {
	if s.dir == "" {
		return report.Run{}, false
	}
	run, _, err := measure.LoadRun(s.file(j))
	return report.Run{Run: run}, err == nil
}

// save stores failed runs too, because repeating only those would hide rare failures.
func (s runCache) save(j Job, run measure.Run) error {
	if s.dir == "" || run.Result == measure.Interrupted {
		return nil
	}
	run.Versions[buildVersion], run.Graphs = s.build, nil
	return measure.WriteFile(s.file(j), func(w io.Writer) error { return measure.WriteJSON(w, run) })
}

// checksum tells versions of a file apart. It is empty if the file cannot be read.
func checksum(name string) string {
	f, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, f); err != nil {
		return ""
	}
	return fmt.Sprintf("%08x", sum.Sum32())
}
