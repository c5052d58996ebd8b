package fabric

// Open counts the peer's open connections and streams. A crashed peer has none.
func (n *NIC) Open() (conns, streams int) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	for c := range n.conns {
		streams += len(c.streams)
	}
	return len(n.conns), streams
}
