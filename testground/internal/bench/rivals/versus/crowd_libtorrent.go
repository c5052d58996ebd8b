package main

import (
	"bufio"
	"context"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
)

// systemPython is the interpreter for which Debian's python3-libtorrent is installed.
const systemPython = "/usr/bin/python3"

//go:embed crowd_libtorrent.py
var torrentScript string

// libtorrentVersion returns the installed version, or "".
func libtorrentVersion(ctx context.Context) string {
	out, _ := exec.CommandContext(ctx, systemPython, "-c", "import libtorrent; print(libtorrent.__version__)").Output()
	return strings.TrimSpace(string(out))
}

// torrentPeer is a running torrentScript.
type torrentPeer struct {
	cmd     *exec.Cmd
	orders  io.Writer
	answers *bufio.Reader
}

// startTorrentPeer starts a peer that keeps its copy of a file in folder.
func startTorrentPeer(ctx context.Context, h *netns.Host, file, folder string) (*torrentPeer, error) {
	cmd := exec.CommandContext(ctx, systemPython, "-W", "ignore", "-c", torrentScript, file, folder, h.Addr().String())
	cmd.Stderr = os.Stderr
	orders, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &torrentPeer{cmd, orders, bufio.NewReader(answers)}, h.Do(cmd.Start)
}

// order has the peer dial hosts. A failure shows in await.
func (p *torrentPeer) order(verb string, hosts ...*netns.Host) {
	for _, h := range hosts {
		verb += " " + h.Addr().String()
	}
	fmt.Fprintln(p.orders, verb)
}

func (p *torrentPeer) stop() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
}

// awaitAnswers waits until each peer has started, or has carried out its last order.
func awaitAnswers(peers []*torrentPeer) error {
	for i, p := range peers {
		if _, err := p.answers.ReadString('\n'); err != nil {
			return fmt.Errorf("await libtorrent peer %d: %w", i, err)
		}
	}
	return nil
}

// torrentCrowd returns how long the last reader takes with libtorrent. The readers meet beforehand, and the clock starts
// when they dial the seed, which is the first host.
func (v *versus) torrentCrowd(ctx context.Context, hosts []*netns.Host, file string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	dir, err := os.MkdirTemp(v.dir, "torrent")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)

	var peers []*torrentPeer
	for i, h := range hosts {
		folder := filepath.Join(dir, fmt.Sprint(i))
		if i == 0 {
			folder = filepath.Dir(file)
		}
		p, err := startTorrentPeer(ctx, h, file, folder)
		if err != nil {
			return 0, err
		}
		defer p.stop()
		peers = append(peers, p)
	}
	if err := awaitAnswers(peers); err != nil {
		return 0, err
	}

	readers := peers[1:]
	for i, p := range readers {
		p.order("meet", hosts[1:1+i]...)
	}
	if err := awaitAnswers(readers); err != nil {
		return 0, err
	}

	began := time.Now()
	for _, p := range readers {
		p.order("fetch", hosts[0])
	}
	err = awaitAnswers(readers)
	return time.Since(began), err
}
