//go:build linux && (amd64 || arm64)

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/durability"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

const (
	agedCommits    = 200  // few, because each page that bbolt's purge writes is four more trials
	flippedCommits = 2000 // enough for the entries to outweigh the engine's own records
	callsMax       = 1000 // ten times those of a workload: the child retries for ever
	cuts           = 30
	flips          = 300
)

// The findings of trials. A trial of the sweep can have several.
const (
	lost         = "acknowledged commits lost"
	unreadable   = "next open or read fails"
	falseSuccess = "false successes (either of those, and no error)"
	crash        = "crashes"
	hang         = "hangs"
	reported     = "reported as an error"
	harmless     = "harmless"
	silent       = "silently wrong or missing entries"
)

// inspect returns the damage to a database that must hold the commits up to head.
func (b bench) inspect(ctx context.Context, dir string, head int) ([]string, result, error) {
	r, err := b.run(ctx, "check", dir)
	switch {
	case r.ending != succeeded:
		return []string{unreadable}, r, err
	case r.head < head:
		return []string{lost}, r, err
	}
	return nil, r, err
}

// sweep fails each call of a workload: open, two commits, a purge that merges tables, two commits, close.
func (b bench) sweep(ctx context.Context) ([]cell, error) {
	aged, err := b.age(ctx, agedCommits)
	if err != nil {
		return nil, err
	}
	found, calls, err := b.fail(ctx, aged, inject.Fault{})
	if err != nil {
		return nil, err
	}
	if len(found) > 0 {
		return nil, fmt.Errorf("run the workload without a fault: %v", found)
	}
	faults := inject.Faults(calls)
	cells, err := count(len(faults), parallel, []string{lost, unreadable, falseSuccess, crash, hang}, func(i int) ([]string, error) {
		found, _, err := b.fail(ctx, aged, faults[i])
		return found, err
	})
	return slices.Insert(cells, 0, cell{"Fault sweep: trials", strconv.Itoa(len(faults))}), err
}

func (b bench) fail(ctx context.Context, aged []file, fault inject.Fault) ([]string, []inject.Call, error) {
	dir, err := writeFiles(b.scratch, aged)
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(dir)
	p, err := inject.Start(ctx, b.child("write", dir, agedCommits, 4, 2), dir, fault)
	if err != nil {
		return nil, nil, err
	}
	r := b.await(p.Process, func() bool { return len(p.Calls()) > callsMax })
	found, after, err := b.inspect(ctx, dir, max(r.head, agedCommits))
	switch {
	case r.ending == crashed:
		found = append(found, crash)
	case r.ending == hung:
		found = append(found, hang)
	case r.ending == succeeded && len(found) > 0:
		found = append(found, falseSuccess)
	}
	calls := p.Calls()
	b.log.Printf("sweep %s at %s, %d calls: %q: %+v, then %+v", fault, fault.First(calls), len(calls), found, r, after)
	return found, calls, err
}

// power cuts the power at random moments of a workload with a purge after every 20 commits.
func (b bench) power(ctx context.Context) (cells []cell, err error) {
	if os.Geteuid() != 0 {
		return []cell{{"Power cuts", "needs root"}}, nil
	}
	aged, err := b.age(ctx, agedCommits)
	if err != nil {
		return nil, err
	}
	disk, err := durability.NewDisk(ctx, b.scratch, 256<<20)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, disk.Unmount()) }()
	cells, err = count(cuts, 1, []string{lost, unreadable}, func(i int) ([]string, error) {
		return b.cut(ctx, disk, aged, b.random(i))
	})
	return slices.Insert(cells, 0, cell{"Power cuts", strconv.Itoa(cuts)}), err
}

func (b bench) cut(ctx context.Context, disk *durability.Disk, aged []file, random *rand.Rand) ([]string, error) {
	dir, err := writeFiles(disk.Dir, aged)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := errors.Join(disk.Unmount(), disk.Mount(ctx)); err != nil { // makes the copy durable
		return nil, err
	}
	p, err := process.Start(ctx, b.child("write", dir, agedCommits, math.MaxInt32, 20))
	if err != nil {
		return nil, err
	}
	_, err = p.Await(ctx, func(line string) bool { return strings.HasPrefix(line, "head ") })
	time.Sleep(time.Duration(random.IntN(100_000)) * time.Microsecond)
	err = errors.Join(err, freeze(p.Pid()), disk.CutPower())
	p.Kill()
	if err := errors.Join(err, disk.Unmount(), disk.Mount(ctx)); err != nil {
		return nil, err
	}
	head := readOutput(p, crashed).head
	found, after, err := b.inspect(ctx, dir, head)
	b.log.Printf("cut after commit %d: %q: %+v", head, found, after)
	return found, err
}

// freeze returns once all threads of a child have stopped. No program acknowledges anything after a real cut, but a sync
// that runs during a simulated one can return nil.
func freeze(pid int) error {
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		return err
	}
	for {
		err := unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED|unix.WNOWAIT, nil)
		if err != unix.EINTR {
			return err
		}
	}
}

// flip changes one bit of a closed database, then opens it and reads all entries.
func (b bench) flip(ctx context.Context) ([]cell, error) {
	aged, err := b.age(ctx, flippedCommits)
	if err != nil {
		return nil, err
	}
	cells, err := count(flips, parallel, []string{reported, harmless, crash, hang, silent}, func(i int) ([]string, error) {
		random := b.random(i)
		index, offset := pickUsedByte(aged, random)
		files := slices.Clone(aged)
		files[index].data = slices.Clone(aged[index].data)
		files[index].data[offset] ^= 1 << random.IntN(8)
		dir, err := writeFiles(b.scratch, files)
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		r, err := b.run(ctx, "check", dir)
		finding := map[ending]string{succeeded: harmless, failed: reported, crashed: crash, hung: hang}[r.ending]
		if r.ending == succeeded && r.head != flippedCommits {
			finding = silent
		}
		b.log.Printf("flip %s at %d of %d: %q: %+v", files[index].name, offset, len(files[index].data), finding, r)
		return []string{finding}, err
	})
	return slices.Insert(cells, 0, cell{"Flipped bits", strconv.Itoa(flips)}), err
}

// pickUsedByte picks evenly among the bytes of all files, except those in runs of zeros.
func pickUsedByte(files []file, random *rand.Rand) (index, offset int) {
	const zerosMax = 16 // a used field has fewer in a row
	sizeMax := 0
	for _, f := range files {
		sizeMax = max(sizeMax, len(f.data))
	}
	for {
		index, offset = random.IntN(len(files)), random.IntN(sizeMax)
		data := files[index].data
		if offset >= len(data) {
			continue
		}
		if slices.Max(data[max(0, offset-zerosMax):offset+1]) > 0 {
			return index, offset
		}
	}
}

func (b bench) random(trial int) *rand.Rand { return rand.New(rand.NewPCG(b.seed, uint64(trial))) }
