package netns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"golang.org/x/sys/unix"
)

// routeAll makes the device the calling thread's way to everywhere.
func routeAll() error {
	device, err := net.InterfaceByName(deviceName)
	if err == nil {
		err = request(unix.RTM_NEWROUTE, unix.NLM_F_CREATE,
			unix.RtMsg{Family: unix.AF_INET, Table: unix.RT_TABLE_MAIN, Protocol: unix.RTPROT_BOOT, Scope: unix.RT_SCOPE_LINK, Type: unix.RTN_UNICAST},
			unix.RtAttr{Len: unix.SizeofRtAttr + 4, Type: unix.RTA_OIF}, uint32(device.Index))
	}
	if err != nil {
		return fmt.Errorf("route all by %s: %w", deviceName, err)
	}
	return nil
}

// request asks the kernel for something about its network, rtnetlink(7), and returns its answer.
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
