//go:build !android

package localuser

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Supported reports whether Of works on this system.
const Supported = true

const (
	// loopbackIndex is the index of lo in every network namespace. A query that names it also finds a socket that is
	// bound to that device.
	loopbackIndex = 1
	// anyCookie is INET_DIAG_NOCOOKIE.
	anyCookie = 1<<64 - 1
	// replySizeMax holds the header and the socketInfo of a reply, in bytes. Further attributes may be cut off.
	replySizeMax = 256
)

var errNoSocket = errors.New("no such socket: the client has left or came through NAT, or the kernel lacks tcp_diag")

// socketID is inet_diag_sockid of sock_diag(7). Ports and addresses are in network order.
type socketID struct {
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	Interface             uint32
	Cookie                uint64
}

// query is a netlink message with an inet_diag_req_v2.
type query struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [6]byte // extensions, and a filter that only dumps apply
	ID               socketID
}

// socketInfo is inet_diag_msg.
type socketInfo struct {
	_          [4]byte // family, state, timer
	ID         socketID
	_          [12]byte // expiry, queues
	UID, Inode uint32
}

// Of returns the user who has made the client's socket of a TCP connection on loopback. The kernel looks it up by
// hash, so the cost does not grow with the number of sockets.
func Of(client, server netip.AddrPort) (uid int, err error) {
	q := newQuery(client, server)
	info, err := ask(q)
	if err != nil {
		return 0, err
	}

	// Without such a connection, the kernel answers with any listener on the client's port. A closed socket has no
	// inode, and may be reported as root's.
	if info.ID.RemotePort != q.ID.RemotePort || info.Inode == 0 {
		return 0, errNoSocket
	}
	return int(info.UID), nil
}

// newQuery asks for the client's socket. A query for IPv4 also finds an IPv6 socket with mapped addresses.
func newQuery(client, server netip.AddrPort) query {
	q := query{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, ID: socketID{Interface: loopbackIndex, Cookie: anyCookie}}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if client.Addr().Unmap().Is4() {
		q.Family = unix.AF_INET
	}

	binary.BigEndian.PutUint16(q.ID.LocalPort[:], client.Port())
	binary.BigEndian.PutUint16(q.ID.RemotePort[:], server.Port())
	copy(q.ID.Local[:], client.Addr().Unmap().AsSlice())
	copy(q.ID.Remote[:], server.Addr().Unmap().AsSlice())
	return q
}

// ask sends a query to the kernel, which answers during the write, so nothing blocks.
func ask(q query) (socketInfo, error) {
	request, err := binary.Append(nil, binary.NativeEndian, q)
	if err != nil {
		return socketInfo{}, err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return socketInfo{}, fmt.Errorf("open a netlink socket: %w", err)
	}
	defer unix.Close(fd)

	if _, err := unix.Write(fd, request); err != nil {
		return socketInfo{}, fmt.Errorf("query sock_diag: %w", err)
	}
	reply := make([]byte, replySizeMax)
	n, err := unix.Read(fd, reply)
	if err != nil {
		return socketInfo{}, fmt.Errorf("read sock_diag's reply: %w", err)
	}
	return decode(reply[:n])
}

// decode reads a netlink header, and then a socketInfo or a negated errno.
func decode(reply []byte) (info socketInfo, err error) {
	var start struct {
		Header unix.NlMsghdr
		Errno  int32
	}
	if _, err := binary.Decode(reply, binary.NativeEndian, &start); err != nil {
		return info, err
	}
	if start.Header.Type == unix.SOCK_DIAG_BY_FAMILY {
		_, err = binary.Decode(reply[unix.SizeofNlMsghdr:], binary.NativeEndian, &info)
		return info, err
	}

	if errno := unix.Errno(-start.Errno); errno != unix.ENOENT {
		return info, fmt.Errorf("query sock_diag: %w", errno)
	}
	return info, errNoSocket
}
