package reach

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

// Fault is a way in which a path is lost for a while.
type Fault string

const (
	Restart    Fault = "restart"     // the daemon gets SIGTERM and is started again
	Outage     Fault = "outage"      // the router drops all packets, then has forgotten its connections
	Sleep      Fault = "sleep"       // the programs are stopped, and all packets are dropped
	NewAddress Fault = "new address" // an outage that ends with another public address
)

// Party is one of the three machines of an Event.
type Party string

const (
	Relay    Party = "relay"
	Sharer   Party = "sharer"
	Receiver Party = "receiver"
)

// drainMax is the time between SIGTERM and SIGKILL. With more, a daemon finishes the transfer first.
const drainMax = 3 * time.Second

// machine is a host and the programs on it.
type machine struct {
	host   *netns.Host
	daemon external.Daemon // nil: none
	client int             // pid of a running command; 0: none
}

// suffer takes the machine away for gap, and returns the time of its return. For a restart that is
// the launch of the daemon, not its readiness. The daemon lives until ctx ends.
func (m machine) suffer(ctx context.Context, what Fault, gap time.Duration) (back time.Time, err error) {
	if what == Restart {
		impatient := time.AfterFunc(drainMax, m.daemon.Kill)
		if err := m.daemon.Stop(); impatient.Stop() && err != nil {
			return back, err
		}
		if err := wait(ctx, gap); err != nil {
			return back, err
		}
		return time.Now(), m.daemon.Start(ctx)
	}
	m.host.SetSilent(true)
	defer m.host.SetSilent(false)
	switch what {
	case Outage:
		defer m.host.Reboot()
	case NewAddress:
		defer m.host.Renumber()
	case Sleep:
		if err := m.freeze(true); err != nil {
			return back, err
		}
		defer func() { err = errors.Join(err, m.freeze(false)) }()
	default:
		return back, fmt.Errorf("unknown mishap %q", what)
	}
	err = wait(ctx, gap)
	return time.Now(), err
}

func (m machine) freeze(frozen bool) (err error) {
	if m.daemon != nil {
		err = freeze(m.daemon.Pid(), frozen)
	}
	if m.client != 0 {
		if e := freeze(m.client, frozen); !errors.Is(e, os.ErrProcessDone) { // it may have ended
			err = errors.Join(err, e)
		}
	}
	return err
}
