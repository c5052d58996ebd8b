package errno

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestEachSystemsNumbers(t *testing.T) {
	const none = Kind(0)
	// Each system has a number that means something else on another.
	for system, want := range map[string]map[syscall.Errno]Kind{
		"linux": {98: AddrInUse, 111: ConnRefused, 101: NetUnreachable, 113: HostUnreachable, 110: TimedOut,
			28: DiskFull, 122: DiskFull, 30: ReadOnly, 16: Busy, 5: BadDevice, 24: Exhausted, 13: none, 48: none, 32: none, 112: none},
		"darwin": {48: AddrInUse, 61: ConnRefused, 51: NetUnreachable, 65: HostUnreachable, 60: TimedOut,
			28: DiskFull, 69: DiskFull, 30: ReadOnly, 16: Busy, 5: BadDevice, 24: Exhausted, 13: none, 98: none, 39: none},
		"windows": {10048: AddrInUse, 10013: AddrInUse, 10061: ConnRefused, 1225: ConnRefused, 1234: ConnRefused,
			10051: NetUnreachable, 1231: NetUnreachable, 10065: HostUnreachable, 1232: HostUnreachable,
			10060: TimedOut, 121: TimedOut, 112: DiskFull, 39: DiskFull, 1295: DiskFull, 19: ReadOnly,
			32: InUse, 170: Busy, 23: BadDevice, 4: Exhausted, 10049: none, 28: none, 111: none},
	} {
		for number, kind := range want {
			call := &net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", number)}
			err := fmt.Errorf("start: %w", errors.Join(os.ErrClosed, call))
			for k := AddrInUse; k <= Exhausted; k++ {
				if got := is(system, err, k); got != (k == kind) {
					t.Errorf("%s: error %d is of kind %d: %v", system, uintptr(number), k, got)
				}
			}
		}
	}
}

func TestErrorsOfThisSystem(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := net.Listen("tcp", l.Addr().String()); !Is(err, AddrInUse) || Is(err, ConnRefused) {
		t.Errorf("a second listener: %v", err)
	}
	if Is(nil, AddrInUse) {
		t.Error("nil is an error")
	}
}
