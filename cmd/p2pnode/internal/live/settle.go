package live

import (
	"context"
	"maps"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

const (
	// settlePause is the first pause between two scans that must agree.
	settlePause = 250 * time.Millisecond
	// settleTimeMax is how long a program that keeps changing further files may hold back the others.
	settleTimeMax = 30 * time.Second
	// roundsPerWrite is how often a single write can make a file restless: times that are too recent match no later scan.
	roundsPerWrite = 2
	// failedReadsMax bounds the attempts in a row that a change during a read may end.
	failedReadsMax = 8
)

// groups are sets of paths that belong together, each under its first path.
type groups map[string][]string

// Publish adds the folder once two scans agree, apart from the files that are known to be busy. After the first time, it
// returns no version if nothing else has changed.
func (p *Publisher) Publish(ctx context.Context) (Published, error) {
	p.o.Watch.Events.Forget() // the event of a change may still be on its way
	p.cooling = nil
	p.abandonReadings()
	return p.publishNoticed(ctx)
}

// publishNoticed is Publish for the changes that events have shown so far.
//
// It scans repeatedly, with growing pauses, and compares each scan with the one before. A group that differs between
// the two is restless, and keeps its last version while the rest of the folder is published.
func (p *Publisher) publishNoticed(ctx context.Context) (Published, error) {
	earlier, err := p.begin(ctx)
	if err != nil {
		return Published{}, err
	}
	if p.isPublished(earlier) {
		p.busy = nil
		return Published{}, nil
	}
	if len(p.busy) == 0 {
		p.o.Board.showUpdating()
	}

	// A further round follows if the changes are still spreading, or if a file has changed while it was read.
	began := time.Now()
	failedReads := 0
	for round := 0; backoff.Sleep(ctx, backoff.Delay(settlePause, p.pace.pause(), round)); round++ {
		now, err := p.scan(ctx)
		if err != nil {
			return Published{}, err
		}
		restless := p.groupsOf(now, now.Restless(earlier, p.last))
		earlier = now

		// Wait, up to p.patience, while changes spread to further files. With Once, wait for any restless file, since
		// no later version would bring it.
		spreads := p.noteBusy(restless) && failedReads == 0
		worthWaiting := spreads || (p.o.Once && len(restless) > 0)
		if worthWaiting && time.Since(began) < p.patience {
			continue
		}

		// Build the version without the restless groups, and without those that are read in the background.
		maps.DeleteFunc(p.busy, func(first string, _ int) bool { return restless[first] == nil })
		next := p.readAside(ctx, p.hold(now, restless))
		if p.isPublished(next) {
			return Published{}, nil
		}

		// A file that changes while it is read differs in the next scan, and so is left out of the next attempt.
		if v, err := p.add(ctx, *next); !isChanged(err) || failedReads == failedReadsMax {
			return v, err
		}
		failedReads++
	}
	return Published{}, context.Cause(ctx)
}

func (p *Publisher) isPublished(tree *scan.Node) bool { return tree == p.last && p.announced }

// isChanged reports whether err is infile.ErrChanged. It compares texts, since only the text arrives from a daemon.
func isChanged(err error) bool {
	return err != nil && strings.Contains(err.Error(), infile.ErrChanged.Error())
}

func (p *Publisher) groupsOf(now *scan.Node, paths []string) groups {
	all := make(groups)
	for _, at := range paths {
		group := now.Group(at, p.last)
		all[group[0]] = group
	}
	return all
}

// noteBusy counts a round for each restless group, and reports whether one has only just begun to change. A build or a
// checkout moves on to further files, and is worth waiting for; a log does not.
func (p *Publisher) noteBusy(restless groups) (isNew bool) {
	if p.busy == nil {
		p.busy = make(map[string]int)
	}
	for first := range restless {
		isNew = isNew || p.busy[first] < roundsPerWrite
		p.busy[first] = min(p.busy[first]+1, roundsPerWrite)
	}
	return isNew
}

// hold returns a scan in which the restless groups, and those with an unreadable member, have their last version.
func (p *Publisher) hold(now *scan.Node, restless groups) *scan.Node {
	held := make(map[string]bool)
	for _, group := range restless {
		p.noteRestless(group...)
		for _, at := range group {
			held[at] = true
		}
	}
	for _, unread := range p.unread {
		for _, at := range now.Group(unread, p.last) {
			held[at] = true
			if at != unread {
				p.held = append(p.held, at)
				p.warn("not updating %s, which belongs together with %s", p.shown(at), p.shown(unread))
			}
		}
	}
	return now.Holding(held, p.last)
}

func (p *Publisher) noteRestless(group ...string) {
	p.stale++
	p.held = append(p.held, group...)
	if len(group) == 1 {
		p.warn("not updating %s until it stops changing", p.shown(group[0]))
		return
	}
	p.warn("not updating %s, which belong together, until they stop changing", strings.Join(group, ", "))
}

// shown returns a path of the tree for a message.
func (p *Publisher) shown(at string) string {
	if at == "." {
		return p.o.Add.Share.Live
	}
	return filepath.FromSlash(at)
}
