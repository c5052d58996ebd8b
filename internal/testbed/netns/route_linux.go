package netns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// routeAll adds a default route through the device, in the calling thread's namespace.
func routeAll() error { return addRoute(netip.PrefixFrom(netip.IPv4Unspecified(), 0)) }

func routeWithCubic(to netip.Addr, locked bool) error {
	metrics := struct {
		LockHead unix.RtAttr
		Locks    uint32
		NameHead unix.RtAttr
		Name     [8]byte
	}{LockHead: attribute(unix.RTAX_LOCK, 4), NameHead: attribute(unix.RTAX_CC_ALGO, 8)}
	copy(metrics.Name[:], "cubic")
	if locked {
		metrics.Locks = 1 << unix.RTAX_CC_ALGO
	}
	return addRoute(netip.PrefixFrom(to, to.BitLen()), attribute(unix.RTA_METRICS, binary.Size(metrics)), metrics)
}

// addRoute routes a subnet by the device. more are further attributes of the route.
func addRoute(to netip.Prefix, more ...any) error {
	device, err := net.InterfaceByName(deviceName)
	if err == nil {
		parts := []any{
			unix.RtMsg{Family: unix.AF_INET, Dst_len: uint8(to.Bits()), Table: unix.RT_TABLE_MAIN, Protocol: unix.RTPROT_BOOT, Scope: unix.RT_SCOPE_LINK, Type: unix.RTN_UNICAST},
			attribute(unix.RTA_DST, 4), to.Addr().As4(),
			attribute(unix.RTA_OIF, 4), uint32(device.Index),
		}
		err = request(unix.RTM_NEWROUTE, unix.NLM_F_CREATE, append(parts, more...)...)
	}
	if err != nil {
		return fmt.Errorf("route %s by %s: %w", to, deviceName, err)
	}
	return nil
}

// attribute returns the header of an attribute of size bytes.
func attribute(kind uint16, size int) unix.RtAttr {
	return unix.RtAttr{Len: uint16(unix.SizeofRtAttr + size), Type: kind}
}

// request sends an rtnetlink(7) message made of parts, and returns the error in the kernel's acknowledgment.
func request(kind, flags uint16, parts ...any) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer unix.Close(fd)

	order := binary.NativeEndian
	head := unix.NlMsghdr{Len: unix.SizeofNlMsghdr, Type: kind, Flags: unix.NLM_F_REQUEST | unix.NLM_F_ACK | flags}
	for _, p := range parts {
		head.Len += uint32(binary.Size(p))
	}
	message := make([]byte, 0, head.Len)
	for _, p := range append([]any{head}, parts...) {
		if message, err = binary.Append(message, order, p); err != nil {
			return err
		}
	}
	if err := unix.Sendto(fd, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}

	// The acknowledgment is a header followed by a negated errno, which is 0 on success.
	answer := make([]byte, 1<<12)
	n, _, err := unix.Recvfrom(fd, answer, 0)
	if err != nil {
		return err
	}
	if n < unix.SizeofNlMsghdr+4 {
		return errors.New("no answer")
	}
	if code := int32(order.Uint32(answer[unix.SizeofNlMsghdr:])); code != 0 {
		return unix.Errno(-code)
	}
	return nil
}
