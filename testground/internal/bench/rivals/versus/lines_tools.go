package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/lines"
)

// lineTrial is a cell whose files are on disk.
type lineTrial struct {
	lines.Cell
	binary    string
	dir       string   // for everything temporary
	content   string   // the folder of the files
	downloads []string // names in it
}

// onLine runs a program's downloads in a new lab with the cell's line.
func (t lineTrial) onLine(ctx context.Context, carry func(_ context.Context, from, to *netns.Host) (lines.Cost, error)) (cost lines.Cost, _ error) {
	l := link{name: fmt.Sprint("cell ", t.Seed), rate: t.Rate, back: t.Back, rtt: t.RTT, queue: t.Queue}
	err := onLink(ctx, l, setup{private: t.Private, noUDP: t.NoUDP, parallel: true}, t.Seed, func(from, to *netns.Host) (err error) {
		cost, err = carry(ctx, from, to)
		return err
	})
	return cost, err
}

// measure runs the receiver's commands at once, through the cell's outages.
func (t lineTrial) measure(ctx context.Context, to *netns.Host, commands []process.Command) (lines.Cost, error) {
	running, ctx := errgroup.WithContext(ctx)
	var outages sync.WaitGroup
	defer outages.Wait()
	outages.Go(func() { t.Outages.Run(ctx, to.SetSilent) })

	began := time.Now()
	for _, c := range commands {
		running.Go(func() error {
			_, err := process.Run(ctx, c)
			return err
		})
	}
	err := running.Wait()
	return lines.Cost{Time: time.Since(began), Bytes: to.Traffic().BytesIn}, err
}

func (t lineTrial) byCurl(ctx context.Context, from, to *netns.Host) (lines.Cost, error) {
	var listener net.Listener
	err := from.Do(func() (err error) {
		listener, err = net.Listen("tcp4", from.Addr().String()+":0")
		return err
	})
	if err != nil {
		return lines.Cost{}, err
	}
	server := http.Server{Handler: http.FileServer(http.Dir(t.content))}
	go server.Serve(listener)
	defer server.Close()

	var commands []process.Command
	for _, name := range t.downloads {
		if t.IsFolder() {
			if err := tool(ctx, "tar", "-C", t.content, "-cf", filepath.Join(t.content, name+".tar"), name); err != nil {
				return lines.Cost{}, err
			}
			name += ".tar"
		}
		args := []string{"-q", "-fsS", "--noproxy", "*", "-O", fmt.Sprintf("http://%s/%s", listener.Addr(), name)}
		commands = append(commands, process.Command{Path: "curl", Args: args, Dir: t.dir, On: to.Do, Tied: true})
	}
	return t.measure(ctx, to, commands)
}

func (t lineTrial) byTicket(ctx context.Context, from, to *netns.Host) (lines.Cost, error) {
	sender := &site{Host: from, home: filepath.Join(t.dir, "sender")}
	defer sender.remove()
	tickets, err := t.share(ctx, sender)
	if err != nil {
		return lines.Cost{}, err
	}

	// Each download is that of another new user.
	const out = "copy"
	var commands []process.Command
	for _, text := range tickets {
		home, err := os.MkdirTemp(t.dir, "receiver")
		if err != nil {
			return lines.Cost{}, err
		}
		c := (&site{Host: to, home: home}).command(t.binary, string(t.Command), text)
		switch t.Command {
		case lines.Get:
			c.Args = append(c.Args, "-o", out)
		case lines.Follow:
			c.Args = append(c.Args, "--once", "--state", "state", out)
		case lines.Cat:
			f, err := os.Create(filepath.Join(home, out))
			if err != nil {
				return lines.Cost{}, err
			}
			defer f.Close()
			c.Stdout = f
		}
		commands = append(commands, c)
	}

	cost, err := t.measure(ctx, to, commands)
	for i := 0; i < len(commands) && err == nil; i++ {
		err = sameTree(filepath.Join(commands[i].Dir, out), filepath.Join(t.content, t.downloads[i]))
	}
	return cost, err
}

// share starts the sender, and returns a ticket for each download.
func (t lineTrial) share(ctx context.Context, sender *site) (tickets []string, _ error) {
	args := []string{"share", "-q"}
	if t.Command == lines.Follow {
		args = append(args, "--live")
	}
	for _, name := range t.downloads {
		args = append(args, filepath.Join(t.content, name))
	}
	if err := os.Mkdir(sender.home, 0o700); err != nil {
		return nil, err
	}
	if err := sender.start(ctx, t.binary, args...); err != nil {
		return nil, err
	}

	for range t.downloads {
		text, err := sender.process.Await(ctx, func(line string) bool {
			return strings.HasPrefix(line, string(ticket.File)) && !slices.Contains(tickets, line)
		})
		if err != nil {
			return nil, err
		}
		tickets = append(tickets, text)
	}
	return tickets, nil
}
