package runner

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/report"
)

// The environment variables in which a scheduler gives a task its index.
const (
	kubernetesIndex = "JOB_COMPLETION_INDEX" // of an Indexed Job
	slurmIndex      = "SLURM_ARRAY_TASK_ID"
)

// shard is one of several parts of a sweep, which run independently.
type shard struct{ index, count int }

// parse reads I/N. The count is never taken from the scheduler, since an array that repeats one shard has only one task.
func (s *shard) parse(text string) (err error) {
	index, count, _ := strings.Cut(text, "/")
	s.count, err = strconv.Atoi(count)
	if err != nil || s.count < 1 {
		return errors.New("want an index and a number of shards, such as 0/3 or auto/3")
	}

	if index == "auto" {
		index = cmp.Or(os.Getenv(kubernetesIndex), os.Getenv(slurmIndex))
		if index == "" {
			return fmt.Errorf("neither $%s nor $%s is set; use an Indexed Job or a job array, or give the index", kubernetesIndex, slurmIndex)
		}
	}
	s.index, err = strconv.Atoi(index)
	if err != nil || s.index < 0 || s.index >= s.count {
		return fmt.Errorf("the index is %q, want 0 to %d", index, s.count-1)
	}
	return nil
}

// of returns the shard's part of jobs, which are listed seed by seed. The runs of each cell are dealt out in turn, so
// that no shard gets all those of a costly one.
func (s shard) of(jobs []Job, cells int) (part []Job) {
	seeds := len(jobs) / cells
	for i, j := range jobs {
		cell, seed := i%cells, i/cells
		if (cell*seeds+seed)%s.count == s.index {
			part = append(part, j)
		}
	}
	return part
}

// checkShards refuses flags that do not go with -shard or -merge.
func (e *experiment) checkShards(set *flag.FlagSet) error {
	sharded := given(set, "shard")
	switch {
	case sharded && e.merge:
		return Usagef("-shard and -merge: merge in a later call, when the shards have ended")
	case sharded && e.out != "":
		return Usagef("-shard and -out: a shard has only some of the runs; give -out to the call with -merge")
	case (sharded || e.merge) && e.batch.Keep == "":
		return Usagef("-shard and -merge need -keep, the folder of the runs")
	}
	return nil
}

// runShard makes and keeps the runs of one shard.
func (c CLI) runShard(ctx context.Context, e *experiment, jobs []Job) error {
	// Every shard refuses a mistake, not only those that it concerns.
	if err := checkAll(jobs); err != nil {
		return err
	}
	part := e.shard.of(jobs, len(e.Cells))
	fmt.Fprintf(c.Errs, "shard %d/%d has %d of %d runs\n", e.shard.index, e.shard.count, len(part), len(jobs))
	if len(part) == 0 {
		return nil
	}

	var failed []error
	err := c.RunAll(ctx, part, e.batch, func(_ int, run report.Run, _ string) {
		failed = append(failed, Failure(run))
		fmt.Fprintf(c.Errs, "%3d of %d  %s\n", len(failed), len(part), Line(run))
	})
	return errors.Join(append(failed, err)...)
}

// mergeKept is RunAll for runs that are kept already. It makes none, and its error names those that are missing.
func (c CLI) mergeKept(jobs []Job, dir string, done func(i int, run report.Run, trace string)) error {
	if err := checkAll(jobs); err != nil {
		return err
	}

	var missing []string
	builds := make(map[string]bool)
	for i, j := range jobs {
		run, found := runCache{dir: dir}.load(j)
		if !found {
			missing = append(missing, j.String())
			continue
		}
		builds[run.Versions[buildVersion]] = true
		done(i, run, "")
	}

	if len(builds) > 1 {
		fmt.Fprintf(c.Errs, "warning: the runs in %s come from %d different builds of this program\n", dir, len(builds))
	}
	if len(missing) > 0 {
		return fmt.Errorf("merge %s: %d of %d runs are missing; repeat their shards, or leave out -merge to make them here:\n%s",
			dir, len(missing), len(jobs), strings.Join(missing, "\n"))
	}
	return nil
}
