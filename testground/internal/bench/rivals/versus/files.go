package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	inPlaceRatioMax = 0.8 // of croc's time
	copyRatioMax    = 1
	extraDiskMax    = 2 // percent of the file
	scaleFactor     = 10
	scaleMemoryMax  = 200 // MB
	folderFiles     = 64
	changedShareMax = 110 // percent of the changed file
)

// isolated runs f with a thread whose children have loopback and no route out. Without namespaces
// it leaves a note instead: croc looks up its public relay whenever it starts.
func (v *versus) isolated(rows string, f func(*process.Thread) error) error {
	on := process.NewThread()
	defer on.End()
	if err := on.Do(isolate); err != nil {
		v.table.note("The rows of %s are missing: %v.", rows, err)
		return nil
	}
	return f(on)
}

// files sends a large file and many small ones, beside croc.
func (v *versus) files(ctx context.Context) error {
	return v.isolated("croc", func(on *process.Thread) (err error) {
		if v.table.paired {
			copier := sharer(v.kubo.binary, false)
			return errors.Join(v.sendLarge(ctx, on, sharer(v.kubo.binary, true), copier), v.sendSmall(ctx, on, copier))
		}
		relay, err := v.startCrocRelay(ctx, on.Do)
		if err != nil {
			return err
		}
		defer relay.Kill()
		croc := crocSender(v.croc, "127.0.0.1")
		v.table.note("Sending: on loopback, without daemons, from the sender's command until `sync` returns at the receiver. In place is `share --in-place` to a receiver without a repo; with a copy is `share` to a receiver with one. croc %s runs with `--no-compress` and its own relay. Extra disk is the peak beyond the sent and the received file.", moduleVersion(v.croc))
		return errors.Join(v.sendLarge(ctx, on, croc, croc), v.sendSmall(ctx, on, croc))
	})
}

func (v *versus) sendLarge(ctx context.Context, on *process.Thread, rivalInPlace, rivalCopying sender) error {
	path := filepath.Join(v.dir, "large")
	if err := writeFile(path, v.size, 5); err != nil {
		return err
	}
	defer os.Remove(path)
	type samples struct{ took, rival, sender, receiver score.Sample }
	var inPlace, copied samples
	for range v.n {
		for _, c := range []struct {
			ours, rival sender
			to          *samples
		}{{sharer(v.ours.binary, true), rivalInPlace, &inPlace}, {sharer(v.ours.binary, false), rivalCopying, &copied}} {
			s, err := v.send(ctx, on, c.ours, path)
			if err != nil {
				return err
			}
			rival, err := v.send(ctx, on, c.rival, path)
			if err != nil {
				return err
			}
			c.to.rival.Add(rival.took.Seconds())
			c.to.took.Add(s.took.Seconds())
			c.to.sender.Add(percent * float64(s.from.disk) / float64(v.size))
			c.to.receiver.Add(percent * float64(s.to.disk-v.size) / float64(v.size))
		}
	}
	add := func(what string, ours samples, time, disk score.Goal) {
		v.table.sends = append(v.table.sends,
			score.Row{What: what, Unit: "s", Ours: ours.took, Others: score.Samples{usualWay: &ours.rival}, Goal: time},
			score.Row{What: "extra disk, sender", Unit: "% of the file", Ours: ours.sender, Goal: disk},
			score.Row{What: "extra disk, receiver", Unit: "% of the file", Ours: ours.receiver, Goal: disk})
	}
	add("send "+sizeName(v.size)+", `--in-place`", inPlace, score.AtMost(inPlaceRatioMax).Times(), score.AtMost(extraDiskMax))
	add("send "+sizeName(v.size)+", with a copy", copied, score.AtMost(copyRatioMax).Times(), score.Goal{})
	return nil
}

func (v *versus) sendSmall(ctx context.Context, on *process.Thread, croc sender) error {
	dir := filepath.Join(v.dir, "many")
	if _, err := writeSmall(dir, smallFiles); err != nil {
		return err
	}
	r := score.Row{What: fmt.Sprintf("send %d small files, with a copy", smallFiles), Unit: "s"}
	for range v.n {
		s, err := v.send(ctx, on, sharer(v.ours.binary, false), dir)
		if err != nil {
			return err
		}
		r.Ours.Add(s.took.Seconds())
	}
	patient, cancel := context.WithTimeout(ctx, v.patience)
	defer cancel()
	s, err := v.send(patient, on, croc, dir)
	if err != nil && patient.Err() != nil && ctx.Err() == nil {
		s.took, r.Others.Of(usualWay).TimedOut, err = v.patience, true, nil
	}
	if err != nil {
		return err
	}
	r.Others.Of(usualWay).Add(s.took.Seconds())
	v.table.sends = append(v.table.sends, r)
	return nil
}

// scale sends a file in place, and one that is ten times as large.
func (v *versus) scale(ctx context.Context) error {
	return v.isolated("the largest file", func(on *process.Thread) error {
		path := filepath.Join(v.dir, "large")
		defer os.Remove(path)
		var results []sent
		for _, size := range []int64{v.size, scaleFactor * v.size} {
			if err := writeFile(path, size, 6); err != nil {
				return err
			}
			s, err := v.send(ctx, on, sharer(v.ours.binary, true), path)
			if err != nil {
				return err
			}
			results = append(results, s)
		}
		once := func(value float64) score.Sample { return score.Sample{Values: []float64{value}} }
		large := results[1]
		v.table.sends = append(v.table.sends,
			score.Row{What: "send " + sizeName(scaleFactor*v.size) + ", `--in-place`", Unit: "times " + sizeName(v.size),
				Ours: once(large.took.Seconds() / results[0].took.Seconds()), Goal: score.AtMost(scaleFactor)},
			score.Row{What: "peak memory, sender", Unit: "MB", Ours: once(float64(large.from.memory) / mb), Goal: score.AtMost(scaleMemoryMax)},
			score.Row{What: "peak memory, receiver", Unit: "MB", Ours: once(float64(large.to.memory) / mb), Goal: score.AtMost(scaleMemoryMax)})
		return nil
	})
}

// changed fetches a folder onto an older copy, with an empty repo, and counts the bytes that travel.
func (v *versus) changed(ctx context.Context) error {
	return v.isolated("the changed folder", func(on *process.Thread) (err error) {
		newer, older := filepath.Join(v.dir, "newer"), filepath.Join(v.dir, "older")
		defer func() { err = errors.Join(err, os.RemoveAll(newer), os.RemoveAll(older)) }()
		size := v.size / folderFiles
		if err := errors.Join(writeFolder(newer, size), writeFolder(older, size), writeFile(filepath.Join(newer, "7"), size, folderFiles)); err != nil {
			return err
		}
		var peers [2]external.Daemon
		for i := range peers {
			p, done, err2 := v.start(ctx, v.ours, place{on: on.Do})
			if err2 != nil {
				return err2
			}
			defer func() { err = errors.Join(err, done()) }()
			peers[i] = p
		}
		cid, err := command(ctx, peers[0], v.ours.add, newer)
		if err != nil {
			return err
		}
		if err := peers[1].Connect(ctx, peers[0].Addr()); err != nil {
			return err
		}
		if _, err := command(ctx, peers[1], []string{"get", "--replace", external.LastLine(cid), "-o", older}); err != nil {
			return err
		}
		moved, err := loopbackBytes(on)
		if err != nil {
			return err
		}
		r := score.Row{What: fmt.Sprintf("get %s onto an older copy, 1 of %d files changed", sizeName(v.size), folderFiles), Unit: "% of that file on the wire", Goal: score.AtMost(changedShareMax)}
		r.Ours.Add(percent * float64(moved) / float64(size))
		v.table.sends = append(v.table.sends, r)
		return sameTree(older, newer)
	})
}

func writeFolder(dir string, fileSize int64) error {
	err := os.Mkdir(dir, 0o755)
	for i := 0; i < folderFiles && err == nil; i++ {
		err = writeFile(filepath.Join(dir, strconv.Itoa(i)), fileSize, byte(i))
	}
	return err
}

// loopbackBytes returns how many bytes have passed loopback in a thread's namespace, headers included.
func loopbackBytes(on *process.Thread) (int64, error) {
	var text []byte
	if err := on.Do(func() (err error) { text, err = os.ReadFile("/proc/thread-self/net/dev"); return err }); err != nil {
		return 0, fmt.Errorf("count loopback traffic: %w", err)
	}
	var size int64
	_, counts, _ := strings.Cut(string(text), " lo:")
	if _, err := fmt.Sscan(counts, &size); err != nil {
		return 0, fmt.Errorf("count loopback traffic: %w", err)
	}
	return size, nil
}
