package fetch

import (
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

const (
	// A download's only source may owe depthAlone blocks however small its window is, and depthStart before its rate is known.
	depthAlone = 3
	depthStart = 8
	// refillShare is the share of a supplier's open requests that must have room before more are made. Thousands of
	// small blocks would otherwise be replaced one by one, and their messages cost the source more than the blocks do.
	refillShare = 64
)

// hasRoom reports whether the supplier can be asked for n more blocks now, by CID or on its channel.
func (u *Supplier) hasRoom(byCID bool, n int) bool {
	src := u.source
	carrier, open := u.carrierFor(byCID)
	if carrier == nil || src.isStalled() {
		return false
	}

	further := len(u.inherited) + n - 1
	requestsMax, sizeMax := carrier.Limits()
	if open+further >= requestsMax {
		return false
	}

	// A pull that waits for the source's own download takes nothing of the line, and a description very little.
	depth, size := u.window()
	fitsWindow := src.pending+further*u.blockSize() < min(size, sizeMax)
	if !fitsWindow && open+further-u.parked()-u.describing >= depth {
		return false
	}
	return !u.isAtLimit() && (byCID || !u.yields())
}

// carrierFor returns one of the supplier's carriers, or nil, and the source's open requests in its protocol.
func (u *Supplier) carrierFor(byCID bool) (_ Carrier, open int) {
	src := u.source
	others := src.requests - src.swarmRequests
	switch {
	case byCID && src.traits.Blocks != nil:
		return src.traits.Blocks, others
	case byCID || u.channel.carrier == nil:
		return nil, 0
	case src.traits.Swarm:
		return u.channel.carrier, src.swarmRequests
	}
	return u.channel.carrier, others
}

// window returns how many requests the source may always owe, and up to how many bytes it may owe more.
func (u *Supplier) window() (depth, size int) {
	src, w := u.source, &u.source.window
	switch {
	case src.isOnProbation():
		return flow.DepthMin, 0
	case !u.download.alone && (u.download.dag != nil || !src.isProven()): // with others to choose from, a source has to earn its window
		return flow.DepthMin, min(w.Size, w.Measured())
	case !u.download.alone: // all ask in the same order by CID, and a crowd's seed needs different blocks to choose from
		depth = flow.DepthMin
	case w.Rate == 0:
		depth = depthStart
	default:
		depth = depthAlone
	}

	// A source's replies share its line and finish together. Without requests behind them, the line would then be idle
	// for a round trip. Each of several connections needs a reply of its own, and the next.
	reply := max(upload.Quantum, u.blockSize())
	size = w.Size + min(2*w.Measured(), upload.DepthMax*reply)
	if src.traits.Conns > 1 {
		size = max(size, 2*src.traits.Conns*reply)
	}
	return depth, size
}

// batchSize returns how many requests are worth a message.
func (u *Supplier) batchSize() int { return max(1, len(u.requests)/refillShare) }

// blockSize estimates the bytes of the download's next block.
func (u *Supplier) blockSize() int {
	d := u.download
	switch {
	case d.isKnown():
		return d.dag.leafSize
	case d.queue.Len() > 0:
		return d.sizeOf(d.queue.Front().Value.(*need))
	case len(u.requests) > 0:
		return u.requests[0].size
	}
	return nodeSizeUnknown
}

func (u *Supplier) parked() int {
	if !u.isPulled() {
		return 0
	}
	return count(u.requests, (*Request).isParked)
}

// yields reports whether the source is reserved for another download, which is being read.
func (u *Supplier) yields() bool {
	return !u.download.isRead() && slices.ContainsFunc(u.source.suppliers, func(o *Supplier) bool {
		return len(o.byLeaf) > 0 && o.download.isRead()
	})
}

// isAtLimit reports whether more bytes from the source would only wait for the download limit. Every download may have
// a few blocks in flight.
func (u *Supplier) isAtLimit() bool {
	s := u.source.s
	if u.source.traits.Near || !s.o.Limit.Limited() {
		return false
	}

	asked, pending := 0, 0
	for _, o := range u.download.suppliers {
		if o.source.usesLimit() {
			asked += len(o.requests)
		}
	}
	for _, src := range s.sources {
		if src.usesLimit() {
			pending += src.pending
		}
	}
	return asked >= flow.DepthMin && s.o.Limit.Reached(s.Now, pending)
}

// usesLimit reports whether the bytes that a source owes count against the download limit.
func (src *Source) usesLimit() bool { return !src.traits.Near && !src.isStalled() }
