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
	// startExtension is how long systemd shall wait for the next word of a daemon that starts, and
	// startInterval how often there is one.
	startExtension = time.Minute
	startInterval  = startExtension / 4
	// notifyTime bounds the wait for a systemd that does not read its socket.
	notifyTime = 10 * time.Second
)

// openTold is node.Open that tells systemd, for as long as it takes, that the start goes on: to
// index all blocks anew can take longer than TimeoutStartSec.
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

// notify tells systemd how far a service of Type=notify is; see sd_notify(3).
// There is nobody to complain to when it does not work.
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
