package p2phost

import "net"

// claim checks that no other program listens on a port. It holds nothing, because on Windows a held
// port cannot be shared.
func claim(network, addr string) (net.Listener, error) {
	l, err := net.Listen(network, addr)
	if err != nil {
		return nil, err
	}
	return l, l.Close()
}
