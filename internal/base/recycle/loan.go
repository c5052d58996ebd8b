package recycle

import (
	"context"

	"github.com/ipfs/go-cid"
)

// A Loan takes the bytes of one arriving block past the getters between the network and a reader. Those see only the
// zero block, so none of them can keep bytes that are reused later.
type Loan struct {
	cid cid.Cid
	// lent has room for one block. If it is nil, the reader needs no bytes.
	lent chan lent
}

type lent struct {
	data   []byte
	buffer *Buffer
}

type loanKey struct{}

// Borrowing returns a context in which a Get of c may return the zero block, and give the bytes to the loan instead.
func Borrowing(ctx context.Context, c cid.Cid) (context.Context, *Loan) {
	l := &Loan{cid: c, lent: make(chan lent, 1)}
	return context.WithValue(ctx, loanKey{}, l), l
}

// Discarding is Borrowing for a Get that only waits for the block's arrival.
func Discarding(ctx context.Context, c cid.Cid) context.Context {
	return context.WithValue(ctx, loanKey{}, &Loan{cid: c})
}

// LoanOf returns the loan for c in ctx, or nil.
func LoanOf(ctx context.Context, c cid.Cid) *Loan {
	l, ok := ctx.Value(loanKey{}).(*Loan)
	if !ok || l.cid != c {
		return nil
	}
	return l
}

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
