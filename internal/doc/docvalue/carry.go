package docvalue

// Carry returns n with the value that from, which may be nil, has under a key. Unlike With, it puts the key beside a
// collection's items.
func (n *Node) Carry(key string, from *Node) *Node {
	if v := from.first(key); v != n.first(key) && n.Type() != Invalid {
		return n.put(key, v)
	}
	return n
}
