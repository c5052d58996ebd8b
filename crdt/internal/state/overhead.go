package state

// The approximate sizes in memory, in bytes, besides keys and values.
const (
	objectWeight   = 176 // a register with its value's dot, or an empty object, and its place in its map
	sequenceWeight = 400 // the extra cost of a text or list
	elementWeight  = 96  // of a set
	valueWeight    = 24  // of a list
)

// Overhead returns about how many bytes the document's objects take in memory, besides their keys and values. Those
// take no more than in the commits. Packed objects count in full, since any read may unpack them. It costs no time.
func (st *State) Overhead() int { return st.Root.Content.(*Map).weight }

// weight returns the overhead of the object without its children.
func (o *Object) weight() int { return objectWeight + o.Content.overhead() }

// weigh adds to the overhead of the object's document.
func (o *Object) weigh(bytes int) {
	if bytes == 0 {
		return
	}
	for o.Parent != nil {
		o = o.Parent
	}
	if root, ok := o.Content.(*Map); ok {
		root.weight += bytes
	}
}
