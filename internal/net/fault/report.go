package fault

import "github.com/libp2p/go-libp2p/core/peer"

// Func hears of a peer's fault. It must not block.
type Func = func(peer.ID, Kind)

// Tee returns a Func that calls each of these. It skips those that are nil.
func Tee(funcs ...Func) Func {
	return func(p peer.ID, k Kind) {
		for _, f := range funcs {
			if f != nil {
				f(p, k)
			}
		}
	}
}

// Only returns a Func that calls f for one kind, or nil if f is nil.
func Only(kind Kind, f func(peer.ID)) Func {
	if f == nil {
		return nil
	}
	return func(p peer.ID, k Kind) {
		if k == kind {
			f(p)
		}
	}
}
