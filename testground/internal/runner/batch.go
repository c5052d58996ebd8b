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
	Logs   string // folder for the runs' journals, unless Keep or the job names one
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
	finished, reused, foreign := 0, 0, 0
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
				if dir := cmp.Or(b.Keep, b.Logs); dir != "" && j.folder == "" {
					j.folder = runCache{dir: dir}.folder(j)
				}
				run, trace = c.Supervised(ctx, j, &Progress{})
				err = kept.save(j, run.Run)
			}

			mu.Lock()
			defer mu.Unlock()
			if run.Result != measure.Interrupted {
				finished++
			}
			if found {
				reused++
			}
			if found && run.Versions[buildVersion] != kept.build {
				foreign++
			}
			done(i, run, trace)
			c.tellEvidence(j, run)
			if finished == 1 {
				c.tellMemory(j, run.PeakMB)
			}
			return err
		})
	}

	err = tasks.Wait()
	if reused > 0 && jobs[0].evidence.wanted() {
		fmt.Fprintf(c.Errs, "warning: -logs and -trace do not apply to the %d runs that were kept; replay those\n", reused)
	}
	if foreign > 0 {
		fmt.Fprintf(c.Errs, "warning: %d of %d runs were kept from another build of this program; delete %s to repeat them\n", foreign, len(jobs), b.Keep)
	}
	if finished < len(jobs) {
		err = errors.Join(err, fmt.Errorf("%d of %d runs finished", finished, len(jobs)))
	}
	return err
}

// shrink drops the large parts of a run, of which a batch may have very many.
func shrink(run *report.Run) {
	run.Values, run.Graphs = nil, nil
	if run.Traffic != nil {
		sums := *run.Traffic
		sums.Peers = nil
		run.Traffic = &sums
	}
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

func (s runCache) file(j Job) string { return s.folder(j) + ".json" }

// folder returns the place of a run's journal.
func (s runCache) folder(j Job) string {
	sum := sha256.Sum256([]byte(strings.Join(j.CacheKey(), "\x00") + checksum(j.Values["latency"])))
	return filepath.Join(s.dir, fmt.Sprintf("%s-seed-%d-%x", j.Scenario.Name, j.Seed, sum[:8]))
}

// load returns a kept run, unless a default of its parameters has changed since.
func (s runCache) load(j Job) (report.Run, bool) {
	if s.dir == "" {
		return report.Run{}, false
	}
	run, _, err := measure.LoadRun(s.file(j))
	if err != nil || len(j.differingParams(run)) > 0 {
		return report.Run{}, false
	}
	log, timeline := journalIn(s.folder(j))
	return report.Run{Run: run, Log: log, Timeline: timeline}, true
}

// save stores failed runs too, because repeating only those would hide rare failures.
func (s runCache) save(j Job, run measure.Run) error {
	if s.dir == "" {
		return nil
	}
	if run.Result == measure.Interrupted {
		return os.RemoveAll(s.folder(j))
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
