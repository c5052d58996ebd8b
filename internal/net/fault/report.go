package fault

import "github.com/libp2p/go-libp2p/core/peer"

// Func hears of a peer's fault. It must not block.
type Func = func(peer.ID, Kind)

// Ignore is the Func of a program that keeps no scores.
func Ignore(peer.ID, Kind) {}
