package recycle

// A Loan takes the bytes of one arriving block past the getters between the network and a reader. Those see only the
// zero block, so none of them can keep bytes that are reused later.
type Loan struct {
	// lent has room for one block. If it is nil, the reader needs no bytes.
	lent chan lent
}

type lent struct {
	data   []byte
	buffer *Buffer
}

// Borrowing returns a loan that keeps the bytes until Take.
func Borrowing() *Loan { return &Loan{lent: make(chan lent, 1)} }

// Discarding returns a loan for a reader that only waits for the block's arrival.
func Discarding() *Loan { return &Loan{} }

// Give offers the block's verified bytes, which lie in buffer. Only an owner may call it.
func (l *Loan) Give(data []byte, buffer *Buffer) {
	buffer.Retain()
	select {
	case l.lent <- lent{data, buffer}:
	default:
		buffer.Release()
	}
}

// Take returns the bytes that were given, if any. They are valid until release is called.
func (l *Loan) Take() (data []byte, release func(), ok bool) {
	select {
	case got := <-l.lent:
		return got.data, got.buffer.Release, true
	default:
		return nil, nil, false
	}
}
