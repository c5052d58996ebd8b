package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	crocModule  = "github.com/schollz/croc/v10"
	crocVersion = "v10.7.0"
	watchPeriod = 100 * time.Millisecond // between samples of memory and disk
)

// buildCroc builds croc into dir, outside this module and with the dependencies of its release.
func buildCroc(ctx context.Context, dir string) (string, error) {
	_, err := process.Run(ctx, process.Command{
		Path: "go", Args: []string{"install", crocModule + "@" + crocVersion}, Dir: dir, Env: []string{"GOBIN=" + dir},
	})
	return filepath.Join(dir, "croc"), err
}

// sender is a way to hand a path to another person, without a daemon on either side.
type sender struct {
	name     string
	binary   string
	env      []string
	prepare  []string // the receiver's command before the clock starts, if any
	send     func(path string) []string
	isCode   func(line string) bool          // finds the line after which the receiver can start
	receive  func(code, out string) []string // out has the name of the sent path
	received func()                          // is called when the receiver has ended, unless nil
}

// sharer shares in place to a receiver without a repo, or else with a copy in both repos.
func sharer(binary string, inPlace bool) sender {
	s := sender{
		name: "share", binary: binary, env: []string{"P2PNODE_MDNS=false"}, prepare: []string{"init"},
		send:    func(path string) []string { return []string{"share", "-q", path} },
		isCode:  func(line string) bool { return strings.HasPrefix(line, string(ticket.File)) },
		receive: func(code, out string) []string { return []string{"get", "-q", code, "-o", out} },
	}
	if inPlace {
		s.name, s.prepare = "share --in-place", nil
		s.send = func(path string) []string { return []string{"share", "-q", "--in-place", path} }
	}
	return s
}

func crocSender(binary, relay string) sender {
	flags := func(more ...string) []string {
		return append([]string{"--relay", relay, "--no-compress", "--yes", "--ignore-stdin", "--disable-clipboard"}, more...)
	}
	return sender{
		name: "croc", binary: binary, env: []string{"CROC_SECRET=versus-side-by-side"},
		send:    func(path string) []string { return flags("send", "--no-local", path) },
		isCode:  func(line string) bool { return strings.Contains(line, "Code is:") },
		receive: func(_, out string) []string { return flags("--out", filepath.Dir(out)) },
	}
}

// usage is the most that one side of a transfer has occupied, in bytes.
type usage struct{ disk, memory int64 }

// sent is what a transfer took.
type sent struct {
	took      time.Duration
	receiving time.Duration // the receiver's command alone
	from, to  usage
}

// person is one side of a transfer. Everything that the program writes is below home.
type person struct {
	home    string
	process *process.Process
	usage   usage
}

// starter starts a program in a network namespace.
type starter = func(start func() error) error

func (p *person) command(s sender, on starter, args []string) process.Command {
	env := []string{"HOME=" + p.home, "TMPDIR=" + p.home, "XDG_DATA_HOME=", "XDG_CONFIG_HOME=", "XDG_CACHE_HOME=", "P2PNODE_REPO="}
	return process.Command{Path: s.binary, Args: args, Env: append(env, s.env...), Dir: p.home, On: on, Tied: true}
}

// watch samples the memory, and the disk if withDisk is set.
func (p *person) watch(withDisk bool) {
	if m, err := p.process.Memory(); err == nil { // it fails once the process has ended
		p.usage.memory = m.Peak
	}
	if withDisk {
		p.usage.disk = max(p.usage.disk, diskUsage(p.home))
	}
}

// diskUsage returns the bytes that the files below root occupy. They may change meanwhile.
func diskUsage(root string) (size int64) {
	filepath.WalkDir(root, func(_ string, d fs.DirEntry, err error) error {
		if err == nil {
			if info, err := d.Info(); err == nil {
				size += allocated(info)
			}
		}
		return nil
	})
	return size
}

// send times a transfer from the sender's command to the synced copy, and checks that copy.
func (v *versus) send(ctx context.Context, on *process.Thread, s sender, path string) (sent, error) {
	return v.sendBetween(ctx, on.Do, on.Do, s, path)
}

// sendBetween is send from one host to another.
func (v *versus) sendBetween(ctx context.Context, there, here starter, s sender, path string) (result sent, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stepMax, fmt.Errorf("%s: not done after %s", s.name, stepMax))
	defer cancel()
	dir, err := os.MkdirTemp(v.dir, "send")
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, empty(dir)) }()
	from, to := &person{home: filepath.Join(dir, "a")}, &person{home: filepath.Join(dir, "b")}
	out := filepath.Join(to.home, "inbox", filepath.Base(path))
	info, err := os.Stat(path)
	err = errors.Join(err, os.Mkdir(from.home, 0o700), os.MkdirAll(filepath.Dir(out), 0o700))
	if err == nil && s.prepare != nil {
		_, err = process.Run(ctx, to.command(s, here, s.prepare))
	}
	if err := errors.Join(err, settle(ctx)); err != nil {
		return result, err
	}

	start := time.Now()
	if from.process, err = process.Start(ctx, from.command(s, there, s.send(path))); err != nil {
		return result, err
	}
	defer from.process.Kill()
	code, err := from.process.Await(ctx, s.isCode)
	if err != nil {
		return result, err
	}
	asked := time.Now()
	if to.process, err = process.Start(ctx, to.command(s, here, s.receive(code, out))); err != nil {
		return result, err
	}
	tick := time.NewTicker(watchPeriod)
	defer tick.Stop()
	for running := true; running; {
		select {
		case <-tick.C:
		case <-to.process.Done():
			running = false
		}
		from.watch(!info.IsDir()) // walking thousands of files would slow the transfer
		to.watch(!info.IsDir())
	}
	receiving := time.Since(asked)
	if s.received != nil {
		s.received()
	}
	if err := errors.Join(to.process.Wait(), settle(ctx)); err != nil {
		return result, err
	}
	result = sent{time.Since(start), receiving, from.usage, to.usage}
	v.logf("  %s %s: %.2f s; %.0f and %.0f MB of memory", s.name, info.Name(), result.took.Seconds(), float64(from.usage.memory)/mb, float64(to.usage.memory)/mb)
	return result, sameTree(out, path)
}
