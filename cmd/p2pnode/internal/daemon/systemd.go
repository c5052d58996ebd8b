package daemon

import (
	"context"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

const (
	// startExtension is how long systemd is asked to wait for the next message of a starting daemon, and startInterval
	// how often one is sent.
	startExtension = time.Minute
	startInterval  = startExtension / 4
	// notifyTime bounds the wait for a systemd that does not read its socket.
	notifyTime = 10 * time.Second
)

// openTold is openWhenFree that keeps extending systemd's start timeout, because rebuilding the index of all blocks can
// take longer than TimeoutStartSec.
func openTold(ctx context.Context, o node.Options) (*node.Node, error) {
	opened, told := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(told)
		tick := time.NewTicker(startInterval)
		defer tick.Stop()
		for {
			notify("EXTEND_TIMEOUT_USEC=" + strconv.FormatInt(startExtension.Microseconds(), 10))
			select {
			case <-tick.C:
			case <-opened:
				return
			}
		}
	}()
	defer func() { close(opened); <-told }()
	return openWhenFree(ctx, o)
}

// notify sends the state of a service of Type=notify to systemd; see sd_notify(3). Errors are ignored, since there is
// no one to report them to.
func notify(state string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	if path[0] == '@' { // Linux's abstract names
		path = "\x00" + path[1:]
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return
	}
	defer c.Close()
	_ = c.SetWriteDeadline(time.Now().Add(notifyTime))
	_, _ = c.Write([]byte(state))
}
