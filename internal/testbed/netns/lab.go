package netns

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/link"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// Lab is a network of hosts. Its methods are safe for concurrent use.
type Lab struct {
	hosts []*Host
	tuns  []*os.File
	poke  chan struct{} // wakes deliver when a new packet is the next one due
	done  chan struct{} // closed by Close
	tasks sync.WaitGroup
	once  sync.Once
	nice  int // niceness of this process before Open

	mu   sync.Mutex // guards the following
	net  *link.Net
	late Lateness
}

// Lateness measures the delay of deliveries beyond the times that the model has set.
type Lateness struct {
	Packets int
	Sum     time.Duration
	Max     time.Duration
}

// Mean returns the average lateness of a packet.
func (l Lateness) Mean() time.Duration { return l.Sum / time.Duration(max(1, l.Packets)) }

// Open creates a lab. It returns an *UnavailableError if this machine or this user cannot create one.
func Open(o Options) (*Lab, error) {
	l := &Lab{
		net:  link.New(link.Options{Latency: o.Latency, Seed: o.Seed}),
		poke: make(chan struct{}, 1), done: make(chan struct{}),
	}
	if o.Hosts > HostsMax {
		return nil, fmt.Errorf("open lab: %d hosts, want at most %d", o.Hosts, HostsMax)
	}
	if o.MTU == 0 {
		o.MTU = 1500
	}
	var err error
	if l.nice, err = niceness(); err != nil {
		return nil, fmt.Errorf("open lab: %w", err)
	}

	// A namespace belongs to a thread, so each host gets its own. A host behind routers has a private address on its
	// device, and the model knows it by the public one.
	for i := range o.Hosts {
		t := process.NewThread()
		l.hosts = append(l.hosts, &Host{lab: l, number: i, first: o.hostAddr(i), mtu: o.MTU, thread: t})
		l.net.Add(o.hostAddr(i))
		own := netip.PrefixFrom(o.hostAddr(i), hostBits)
		if o.Routers != nil && len(o.Routers(i)) > 0 {
			own = netip.PrefixFrom(homeAddr(i), homeBits)
			l.net.SetRouters(i, o.Routers(i)...)
		}

		var tun *os.File
		err := t.Do(func() (err error) { tun, err = enter(own, o.MTU); return err })
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l.tuns = append(l.tuns, tun)
	}

	if !o.Parallel {
		_ = l.hurry() // without the privilege, packets are late more often
	}

	// One goroutine for each host feeds the model, and a single one delivers its output.
	for i, tun := range l.tuns {
		l.tasks.Go(func() { l.read(i, tun) })
	}
	l.tasks.Go(l.deliver)
	return l, nil
}

// hurry raises the scheduling priority of this process, but not that of the programs that it starts in the hosts.
func (l *Lab) hurry() error {
	err := setNiceness(max(l.nice-urgency, niceMin))
	for _, h := range l.hosts {
		err = errors.Join(err, h.Do(func() error { return setThreadNiceness(l.nice) }))
	}
	return err
}

// Hosts returns all hosts.
func (l *Lab) Hosts() []*Host { return l.hosts }

// SetCut separates the groups a and b, or joins them again; see link.Net.
func (l *Lab) SetCut(a, b int, c lastmile.Cut) { l.with(func(n *link.Net) { n.SetCut(a, b, c) }) }

// Lateness tells whether the machine keeps up with the model.
func (l *Lab) Lateness() Lateness {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.late
}

func (l *Lab) with(f func(*link.Net)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.net)
}

// Close removes the hosts. A program that still runs in one keeps its namespace but loses the network, unless it is
// tied: see process.Command.
func (l *Lab) Close() error {
	var err error
	l.once.Do(func() {
		close(l.done)
		for _, t := range l.tuns {
			err = errors.Join(err, t.Close())
		}
		_ = setNiceness(l.nice) // see Open
		l.tasks.Wait()
		for _, h := range l.hosts {
			h.thread.End()
		}
	})
	return err
}

const (
	packetMax = 1 << 16 // bytes
	// urgency is how far the niceness of this process lies below that of its hosts. Their programs cannot tell a late
	// delivery from a slow network.
	urgency = 10
	niceMin = -20
)

// read passes a host's outgoing packets to the model.
func (l *Lab) read(host int, tun *os.File) {
	buf := make([]byte, packetMax)
	for {
		n, err := tun.Read(buf)
		if err != nil {
			return // closed
		}
		packet := append([]byte(nil), buf[:n]...)
		l.mu.Lock()
		before, had := l.net.Next()
		l.net.Send(time.Now(), host, packet)
		after, has := l.net.Next()
		l.mu.Unlock()
		if has && (!had || after.Before(before)) {
			notify.Send(l.poke)
		}
	}
}

// deliver writes packets to their hosts' devices when they are due, until the lab is closed.
func (l *Lab) deliver() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		l.mu.Lock()
		now := time.Now()
		due := l.net.Step(now)
		for _, d := range due {
			late := now.Sub(d.Due)
			l.late.Packets++
			l.late.Sum += late
			l.late.Max = max(l.late.Max, late)
		}
		next, has := l.net.Next()
		l.mu.Unlock()

		for _, d := range due {
			// It fails when the lab is closed, or the host's queue is full: the packet is lost.
			_, _ = l.tuns[d.Host].Write(d.Packet)
		}

		// Sleep until the next event, or until read reports an earlier one. A lab that has fallen behind does not
		// sleep, but must still notice Close.
		wait := time.Hour
		if has {
			wait = time.Until(next)
		}
		if wait <= 0 {
			if notify.Closed(l.done) {
				return
			}
			continue
		}
		timer.Reset(wait)
		select {
		case <-l.done:
			return
		case <-l.poke:
		case <-timer.C:
		}
	}
}
