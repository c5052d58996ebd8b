package p2phost

import "net"

// claim finds out whether anybody listens on a port. It holds nothing: here a port that is held
// cannot be shared.
func claim(network, addr string) (net.Listener, error) {
	l, err := net.Listen(network, addr)
	if err != nil {
		return nil, err
	}
	return l, l.Close()
}
