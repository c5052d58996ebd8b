package fabric

import "github.com/p2pnode/p2pnode/internal/testbed/lastmile"

// Line describes a peer's access link: its rates Up and Down in bits/s, Jitter, Loss and the Burst of losses, NAT
// (NoInbound), a Queue or a policer's Bucket, and a Shared bottleneck. The zero value is a perfect line.
type Line = lastmile.Line

// Bottleneck is a link that the peers with equal values share, as in a home or an office.
type Bottleneck = lastmile.Bottleneck

// DelayMax bounds a link's delays, so that their sums cannot overflow.
const DelayMax = lastmile.DelayMax

// Cut is the kind of partition between two groups of peers.
type Cut = lastmile.Cut

// Cuts holds the cut from each group to each other.
type Cuts = lastmile.Cuts

// The cuts.
const (
	Open   = lastmile.Open
	Hold   = lastmile.Hold
	Drop   = lastmile.Drop
	OneWay = lastmile.OneWay
)
