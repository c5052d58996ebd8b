package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/lines"
)

const (
	// curlTimeMax ends a cell in which TCP's retransmissions keep falling into the outages.
	curlTimeMax = 5 * time.Minute
	// overtime is how long a download may exceed its bar before it counts as lost, and not only as late.
	overtime = 3 * time.Minute
)

// lineRow is the outcome of a cell of the matrix.
type lineRow struct {
	cell             lines.Cell
	ours, curl       lines.Cost
	oursErr, curlErr error
}

func (r lineRow) verdict() string {
	switch {
	case r.curlErr != nil:
		return "curl fails"
	case r.oursErr != nil:
		return "**FAIL**: does not arrive"
	case !r.ours.Within(r.cell.Bar(r.curl)):
		return "**FAIL**"
	}
	return "pass"
}

func (r lineRow) columns() []string {
	return []string{strconv.Itoa(r.cell.Seed), r.cell.String(), r.ours.String(), r.curl.String(), r.cell.Bar(r.curl).String(), r.verdict()}
}

// parseSeeds reads a list such as "1-20,33".
func parseSeeds(list string) (seeds []int, _ error) {
	for item := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(item, "-")
		first, firstErr := strconv.ParseUint(from, 10, 16)
		last, lastErr := strconv.ParseUint(cmp.Or(to, from), 10, 16)
		if firstErr != nil || lastErr != nil || last < first {
			return nil, fmt.Errorf("-cells: %q is neither a seed nor a range such as 1-60", item)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, int(seed))
		}
	}
	return seeds, nil
}

// overLines runs the matrix of bad lines. Its cells mostly wait, so several run at once.
func (v *versus) overLines(ctx context.Context) error {
	if _, err := exec.LookPath("curl"); err != nil {
		v.table.note("The rows of lines are missing: %v.", err)
		return nil
	}

	// Cells with outages take longest, and so begin first.
	slices.SortStableFunc(v.cells, func(a, b int) int { return cmp.Compare(lines.Draw(b).Outages.Down, lines.Draw(a).Outages.Down) })
	rows := make([]lineRow, len(v.cells))
	cells, ctx := errgroup.WithContext(ctx)
	cells.SetLimit(v.together)
	for i, seed := range v.cells {
		cells.Go(func() (err error) {
			if cell := lines.Draw(seed); ctx.Err() == nil && v.rows.MatchString(cell.String()) {
				rows[i], err = v.overLine(ctx, cell)
			}
			return err
		})
	}
	err := cells.Wait()
	if _, none := errors.AsType[*netns.UnavailableError](err); none {
		v.table.note("The rows of lines are missing: %v.", err)
		return nil
	}

	slices.SortFunc(rows, func(a, b lineRow) int { return a.cell.Seed - b.cell.Seed })
	v.table.lines = slices.DeleteFunc(rows, func(r lineRow) bool { return r.cell == lines.Cell{} })
	v.table.note("Lines: one run of each, by ticket and without a repo, from the receiver's command to its end. The bytes are those of the packets that reach the receiver. curl has a second line of the same kind, with cubic, and gets a folder as a tar. `-run lines -cells SEED` repeats a cell.")
	return err
}

// overLine runs p2pnode and curl at the same time, each on a line of its own.
func (v *versus) overLine(ctx context.Context, cell lines.Cell) (lineRow, error) {
	dir, err := os.MkdirTemp(v.dir, "line")
	if err != nil {
		return lineRow{}, err
	}
	defer os.RemoveAll(dir)
	files, downloads := cell.Content()
	t := lineTrial{Cell: cell, binary: v.ours.binary, dir: dir, content: filepath.Join(dir, "content"), downloads: downloads}
	if err := os.CopyFS(t.content, files); err != nil {
		return lineRow{}, err
	}

	// curl's time decides how long p2pnode is waited for.
	r := lineRow{cell: cell}
	patient, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var ours sync.WaitGroup
	ours.Go(func() { r.ours, r.oursErr = t.onLine(patient, t.byTicket) })
	limited, cancel := context.WithTimeout(ctx, curlTimeMax)
	defer cancel()
	r.curl, r.curlErr = t.onLine(limited, t.byCurl)
	limit := time.AfterFunc(cell.Bar(r.curl).Time-r.curl.Time+overtime, giveUp)
	defer limit.Stop()
	ours.Wait()

	if _, none := errors.AsType[*netns.UnavailableError](r.curlErr); none || ctx.Err() != nil {
		return lineRow{}, cmp.Or(ctx.Err(), r.curlErr)
	}
	v.logf("  %s", strings.Join(r.columns(), " | "))
	if err := errors.Join(r.oursErr, r.curlErr); err != nil {
		v.logf("    %v", err)
	}
	return r, nil
}
