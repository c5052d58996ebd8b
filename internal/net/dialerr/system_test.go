package dialerr_test

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

func TestOfWinsock(t *testing.T) {
	for number, want := range map[syscall.Errno]dialerr.Cause{10061: dialerr.Refused, 10051: dialerr.NoWay, 10065: dialerr.Silent, 10060: dialerr.Silent} {
		err := &swarm.DialError{DialErrors: []swarm.TransportError{{
			Address: ma.StringCast("/ip4/127.0.0.1/tcp/4101"),
			Cause:   &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connectex", number)},
		}}}
		if got := dialerr.Of(err); got != want {
			t.Errorf("error %d is %q, want %q", uintptr(number), got, want)
		}
	}
}
