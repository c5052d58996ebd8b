package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
)

// Every method that uses the repo or the network runs as a call that Node.life has admitted: Close cancels it and
// waits for it, and a closed node refuses it. A method calls Admit itself if it needs Call.Aside for a callback, or
// has both a result and errors with names of their own.

// admit runs f as a call of the node. If the node is closed, the error begins with op; f's own errors are
// returned as they are.
func (n *Node) admit(ctx context.Context, op string, f func(context.Context) error) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return opError(op, err)
	}
	defer call.End(&err)
	return f(ctx)
}

// do is like admit, but also puts op before the error of f.
func (n *Node) do(ctx context.Context, op string, f func(context.Context) error) error {
	return n.admit(ctx, op, func(ctx context.Context) error { return opError(op, f(ctx)) })
}

// admitCall is do for a call with a result, which is zero after an error.
func admitCall[T any](ctx context.Context, n *Node, op string, f func(context.Context) (T, error)) (result T, err error) {
	err = n.do(ctx, op, func(ctx context.Context) error {
		v, err := f(ctx)
		if err == nil {
			result = v
		}
		return err
	})
	return result, err
}

// opError puts the name of an operation before an error, if there is one.
func opError(op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", op, err)
}

// admitSeq makes each loop over a sequence a call of the node. Close does not wait for the loop's
// body. A loop that Close cuts short ends with ErrClosed.
func admitSeq[T any](ctx context.Context, n *Node, list func(context.Context, func(T, error) bool)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var zero T
		ctx, call, err := n.life.Admit(ctx)
		if err != nil {
			yield(zero, err)
			return
		}
		defer call.End(nil)
		items := func(yield func(T, error) bool) { list(ctx, yield) }
		for v, itemErr := range items {
			more := false
			err = n.life.Explain(itemErr)
			call.Aside(func() { more = yield(v, err) })
			if !more {
				return
			}
			if n.life.Err() != nil {
				break
			}
		}
		if closed := n.life.Err(); closed != nil && !errors.Is(err, closed) {
			yield(zero, closed)
		}
	}
}

// admitList is admitSeq for records that are read at once, and converted to their exported type one by one.
func admitList[R, T any](ctx context.Context, n *Node, list func(context.Context) ([]R, error), export func(context.Context, R) (T, error)) iter.Seq2[T, error] {
	return admitSeq(ctx, n, func(ctx context.Context, yield func(T, error) bool) {
		records, err := list(ctx)
		if err != nil {
			yield(*new(T), err)
			return
		}
		for _, r := range records {
			if v, err := export(ctx, r); !yield(v, err) || err != nil {
				return
			}
		}
	})
}
