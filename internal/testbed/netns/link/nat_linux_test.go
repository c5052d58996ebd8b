package link_test

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/link"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

const (
	alice, bob, home = 1, 2, 3                // hosts
	lan, wan         = 0, 1                   // sides of a router
	dropTime         = 200 * time.Millisecond // until a packet counts as dropped
)

// road takes a packet into one side of a router, and returns what comes out at the other, or nil.
type road func(side int, packet []byte) []byte

// travel is a packet of a script.
type travel struct {
	side  int
	with  int // who is outside
	flags byte
}

// The model's routers do what Linux does, which is in most of them. What it does is written here too,
// for machines where it makes no routers.
func TestLikeLinux(t *testing.T) {
	script := []travel{
		{lan, alice, syn}, {wan, alice, syn | ack}, {lan, alice, ack}, {wan, alice, ack},
		{wan, bob, syn}, {lan, bob, syn}, {wan, bob, syn}, // the second is a punched hole
		{lan, bob, syn | ack}, {wan, bob, ack}, {lan, alice, ack},
	}
	for _, tt := range []struct {
		name, rule, want string
		o                nat.Options
	}{
		{"cone", "masquerade", "kiki-kikik", nat.Options{}},
		{"symmetric", "masquerade fully-random", "sisi-oiois", nat.Options{Symmetric: true}},
		{"carrier", "meta l4proto { tcp, udp } snat to 10.0.0.3:20000-59999", "sisi-sisis", nat.Options{Renumbers: true}},
	} {
		real, err := linux(t, tt.rule)
		if err != nil {
			t.Logf("Linux makes no router here: %v", err)
		}
		w := newWorld(4, link.Options{})
		w.SetRouters(home, tt.o)
		model := func(side int, p []byte) []byte {
			w.out = nil
			w.Send(w.now, map[int]int{lan: home, wan: int(p[15])}[side], p)
			if w.run(); len(w.out) == 0 {
				return nil
			}
			return w.out[0].Packet
		}
		for _, proto := range []byte{udp, tcp} {
			if is := follow(model, proto, script); is != tt.want {
				t.Errorf("%s, protocol %d: the model does %s, want %s", tt.name, proto, is, tt.want)
			}
			if real == nil {
				continue
			}
			if is := follow(real, proto, script); is != tt.want {
				t.Errorf("%s, protocol %d: Linux does %s, want %s", tt.name, proto, is, tt.want)
			}
		}
	}
}

// follow sends the packets of a script, and tells of each whether it is dropped (-), and of those that
// leave the home whether their port is kept (k), the same as Alice has seen (s), or another (o).
func follow(r road, proto byte, script []travel) string {
	var story strings.Builder
	outside := map[int]uint16{alice: 4101, bob: 4101} // the home's port, as each has seen it
	for _, s := range script {
		p := packet(home, s.with, 60, proto)
		from, to := uint16(4101), uint16(80)
		if s.side == lan {
			copy(p[12:], []byte{192, 168, 0, 2})
		} else {
			p = packet(s.with, home, 60, proto)
			from, to = 80, outside[s.with]
		}
		p[8] = 64 // hops that are left
		if proto == tcp {
			p[33], p[34] = s.flags, 0xff // and a window
		} else {
			p[25] = byte(len(p) - 20)
		}
		got := r(s.side, seal(p, from, to))
		switch {
		case got == nil:
			story.WriteByte('-')
		case s.side == wan:
			story.WriteByte('i')
		default:
			outside[s.with] = ports(got)[0]
			story.WriteByte(map[bool]byte{true: 'k', false: map[bool]byte{true: 's', false: 'o'}[outside[s.with] == outside[alice]]}[outside[s.with] == 4101])
		}
	}
	return story.String()
}

// linux is a router of the kernel's, in a namespace that is gone with the test.
func linux(t *testing.T, rule string) (road, error) {
	t.Helper()
	var sides [2]*os.File
	made := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked, so that the namespace ends with the thread and the devices
		made <- func() error {
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				return err
			}
			for i, name := range []string{"lan", "wan"} {
				fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
				if err != nil {
					return err
				}
				req, err := unix.NewIfreq(name)
				if err != nil {
					return err
				}
				req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
				if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, req); err != nil {
					return errors.Join(err, unix.Close(fd))
				}
				sides[i] = os.NewFile(uintptr(fd), name)
			}
			script := `set -e
			ip addr add 192.168.0.1/24 dev lan; ip link set lan up
			ip addr add 10.0.0.3/24 dev wan; ip link set wan up
			echo 1 > /proc/sys/net/ipv4/ip_forward
			nft -f - <<END
			table ip router {
				chain source { type nat hook postrouting priority 100; oifname "wan" ` + rule + `; }
				chain input { type filter hook input priority 0; iifname "wan" ct state new,invalid drop; }
				chain forward { type filter hook forward priority 0; iifname "wan" ct state new,invalid drop; }
			}
			END`
			out, err := exec.Command("sh", "-c", strings.ReplaceAll(script, "\t", "")).CombinedOutput()
			if err != nil {
				return errors.Join(err, errors.New(string(out)))
			}
			return nil
		}()
	}()
	err := <-made
	t.Cleanup(func() {
		for _, f := range sides {
			if f != nil {
				f.Close()
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return func(side int, p []byte) []byte {
		if _, err := sides[side].Write(p); err != nil {
			t.Fatal(err)
		}
		far := sides[1-side]
		far.SetReadDeadline(time.Now().Add(dropTime))
		for buf := make([]byte, 1<<16); ; {
			n, err := far.Read(buf)
			if err != nil {
				return nil
			}
			if n >= 40 && buf[0]>>4 == 4 && buf[9] == p[9] { // Linux has things to say of its own
				return buf[:n]
			}
		}
	}, nil
}
