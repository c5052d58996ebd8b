package reach

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// Load is the data that goes from one home to the other.
type Load string

const (
	File    Load = "file"     // get TICKET
	DocOpen Load = "doc open" // the first doc open TICKET, then an edit in each direction
	Edits   Load = "edits"    // both edit an open document as the path is lost
)

// Event is a fault in the middle of a transfer. The sharer's daemon has joined by a relay. The receiver
// has only the ticket, and a daemon if the load or the fault needs one.
type Event struct {
	Fault   Fault
	At      Party
	Gap     time.Duration // until the path returns
	Load    Load
	Size    int  // bytes; the fault comes after a third
	Up      int  // bits per second of each home's line
	Relayed bool // the receiver's NAT is symmetric; otherwise both are cones
}

const (
	beginMax  = time.Minute      // until the first third has arrived
	resumeMax = 2 * time.Minute  // from the path's return to the end
	punchMax  = 20 * time.Second // for a hole, once the peers are connected
	editPoll  = time.Second      // each look starts a process
)

// play is a running Event.
type play struct {
	Event
	machines map[Party]*machine
	sharer   external.Daemon
	receiver user
	typed    *process.Process // the receiver's one command
	check    func(context.Context) error
}

// Run reports whether and how soon the transfer goes on. A transfer that fails is a result, not an error.
func (e Event) Run(ctx context.Context, b Bench) (r Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b.Up = e.Up
	homes := []Home{Cone, Cone}
	if e.Relayed {
		homes[1] = Symmetric
	}
	s, err := b.settle(ctx, cast{Ours, true, homes, []string{Ours}, 0})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	p, err := e.stage(ctx, b, s)
	if err != nil {
		return r, err
	}
	if err := p.begin(ctx); err != nil {
		return r, err
	}
	defer p.typed.Kill()
	if failure := p.run(ctx, &r); failure != nil {
		r.Failure = reason(failure)
	}
	s.look(&r)
	r.Log += "typed:\n" + p.typed.Tail()
	return r, ctx.Err()
}

// stage adds the receiver to a network.
func (e Event) stage(ctx context.Context, b Bench, s *network) (p *play, err error) {
	hosts := s.lab.Hosts()
	p = &play{Event: e, sharer: s.homes[0], machines: map[Party]*machine{
		Relay: {host: hosts[0], daemon: s.all[0]}, Sharer: {host: hosts[1], daemon: s.homes[0]}, Receiver: {host: hosts[2]},
	}}
	p.receiver, err = newUser(b.Binaries[Ours], hosts[2], filepath.Join(s.dir, "receiver"), "P2PNODE_REPO="+repo(s.dir, hosts[2]))
	if err != nil {
		return nil, err
	}
	receiverRestarts := e.Fault == Restart && e.At == Receiver
	if e.Load != File || receiverRestarts {
		soft := ours{b.Binaries[Ours], s.dir, "testground"}
		d := soft.atHome(hosts[2], nil)
		if err := d.Start(ctx); err != nil {
			return nil, err
		}
		s.all, s.homes = append(s.all, d), append(s.homes, member{d, soft})
		p.machines[Receiver].daemon = d
	}
	return p, place(ctx, p.sharer)
}

// begin shares the load and types the receiver's command.
func (p *play) begin(ctx context.Context) (err error) {
	share, take := []string{"doc", "share", docName, "--role", "write"}, []string{"doc", "open", "--name", docName}
	if p.Load == File {
		path := filepath.Join(filepath.Dir(p.receiver.home), fileName)
		var sum []byte
		sum, err = write(path, p.Size)
		share, take = []string{"share", path}, []string{"get"}
		p.check = func(context.Context) error { return check(p.receiver.file(), sum) }
	} else {
		err = writeDoc(ctx, p.sharer, p.Size)
		p.check = func(ctx context.Context) error { return checkDoc(ctx, p.receiver, docName, p.Size) }
	}
	if err != nil {
		return err
	}
	ticket, err := p.sharer.Command(ctx, share...)
	if err != nil {
		return err
	}
	p.typed, err = p.receiver.start(ctx, append(take, "--progress", "plain", external.LastLine(ticket))...)
	return err
}

// run injects the fault, and follows the load to its end.
func (p *play) run(ctx context.Context, r *Result) error {
	if err := p.underWay(ctx); err != nil {
		return fmt.Errorf("before the event: %s", reason(err))
	}

	waited := watch(ctx, p.typed, "wait")
	defer func() { r.Waited = waited.Load() }()
	line, relay := record(ctx, p.machines[Receiver].host), record(ctx, p.machines[Relay].host)
	back, err := p.interrupt(ctx)
	if err != nil {
		return err
	}

	// All times count from the path's return.
	ctx, cancel := context.WithDeadlineCause(ctx, back.Add(resumeMax), fmt.Errorf("not complete %s after the path's return", resumeMax))
	defer cancel()
	if p.Load == Edits {
		err = p.awaitEdits(ctx, "during")
		r.Stall = time.Since(back).Seconds()
	} else {
		err = p.ended(ctx)
		r.Stall = longestStall(line.since(back)).Seconds()
	}
	sent := relay.since(back)
	r.Took, r.Carried = time.Since(back).Seconds(), sent[len(sent)-1].BytesOut-sent[0].BytesOut

	if err == nil {
		err = p.check(ctx)
	}
	if err == nil && p.Load == DocOpen {
		err = p.swapEdits(ctx, "after")
	}
	if err == nil && p.Load != File {
		r.How, err = p.path(ctx)
	}
	return err
}

// ended waits for the end of the receiver's command.
func (p *play) ended(ctx context.Context) error {
	select {
	case <-p.typed.Done():
		return p.typed.Wait()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// path returns how the two daemons are connected, after punchMax if a possible hole is still missing.
func (p *play) path(ctx context.Context) (string, error) {
	for began := time.Now(); ; {
		how, err := ours{}.how(ctx, p.sharer, idOf(p.machines[Receiver].daemon))
		if err != nil || p.Relayed || how == Punched || how == Direct || time.Since(began) > punchMax {
			return how, err
		}
		if err := wait(ctx, editPoll); err != nil {
			return how, err
		}
	}
}

// underWay returns when the time for the fault has come.
func (p *play) underWay(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, beginMax, fmt.Errorf("not under way after %s", beginMax))
	defer cancel()
	if p.Load == Edits {
		if err := p.ended(ctx); err != nil {
			return err
		}
		if err := p.swapEdits(ctx, "before"); err != nil {
			return err
		}
		how, err := p.path(ctx)
		if err == nil && how == Relayed && !p.Relayed {
			err = errors.New("not punched")
		}
		return err
	}
	for p.receiver.host.Traffic().BytesIn < int64(p.Size/3) {
		select {
		case <-p.typed.Done():
			return errors.Join(errors.New("the command has ended"), p.typed.Wait())
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(lookTime):
		}
	}
	return nil
}

// interrupt lets the fault happen, and returns the time of the path's return. Edits are made by the
// other parties halfway through the gap, and by the affected one on its return.
func (p *play) interrupt(ctx context.Context) (time.Time, error) {
	m := p.machines[p.At]
	if p.Load != Edits {
		p.machines[Receiver].client = p.typed.Pid()
		return m.suffer(ctx, p.Fault, p.Gap)
	}
	meanwhile := make(chan error, 1)
	go func() {
		err := wait(ctx, p.Gap/2)
		for party := range p.editors() {
			if party != p.At && err == nil {
				err = p.edit(ctx, party, "during")
			}
		}
		meanwhile <- err
	}()
	back, err := m.suffer(ctx, p.Fault, p.Gap)
	err = errors.Join(err, <-meanwhile)
	if err != nil || p.At == Relay {
		return back, err
	}
	return back, p.edit(ctx, p.At, "during")
}

func (p *play) editors() map[Party]commander {
	return map[Party]commander{Sharer: p.sharer, Receiver: p.receiver}
}

// edit sets the party's own value of the document.
func (p *play) edit(ctx context.Context, by Party, text string) error {
	_, err := p.editors()[by].Command(ctx, "doc", "set", docName, "/edits/"+string(by), text)
	return err
}

// awaitEdits returns when both homes have the text in the values of both.
func (p *play) awaitEdits(ctx context.Context, text string) error {
	for party, at := range p.editors() {
		for {
			out, err := at.Command(ctx, "doc", "get", docName, "/edits")
			if err == nil && strings.Count(out, text) == len(p.editors()) {
				break
			}
			if err := wait(ctx, editPoll); err != nil {
				return fmt.Errorf("the %s lacks an edit: %w", party, err)
			}
		}
	}
	return nil
}

func (p *play) swapEdits(ctx context.Context, text string) error {
	if err := errors.Join(p.edit(ctx, Sharer, text), p.edit(ctx, Receiver, text)); err != nil {
		return err
	}
	return p.awaitEdits(ctx, text)
}

// watch reports whether a process prints a word from now on.
func watch(ctx context.Context, p *process.Process, word string) *atomic.Bool {
	var seen atomic.Bool
	old := p.Tail()
	go func() {
		_, err := p.Await(ctx, func(line string) bool {
			return strings.Contains(strings.ToLower(line), word) && strings.Count(p.Tail(), line) > strings.Count(old, line)
		})
		seen.Store(err == nil)
	}()
	return &seen
}
