package delegated

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// A Search yields peers, and an error last.
type Search func(context.Context) iter.Seq2[peer.AddrInfo, error]

// Merge runs searches at once, and yields each peer as soon as it is found, and again if it has new addresses. It ends
// with the first search's error if all have failed.
func Merge(ctx context.Context, searches ...Search) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		found, errs := make(chan peer.AddrInfo), make([]error, len(searches))
		var running sync.WaitGroup
		for i, search := range searches {
			running.Go(func() {
				for p, err := range search(ctx) {
					errs[i] = err
					if err != nil {
						return
					}
					found <- p
				}
			})
		}

		// The searches send without watching ctx, so found must be drained even if the caller stops early.
		go func() { running.Wait(); close(found) }()
		defer func() {
			cancel()
			for range found { // until all have ended
			}
		}()

		seen := make(map[peer.ID][]ma.Multiaddr)
		for p := range found {
			before, known := seen[p.ID]
			seen[p.ID] = ma.Unique(slices.Concat(before, p.Addrs))
			if (!known || len(seen[p.ID]) > len(before)) && !yield(p, nil) {
				return
			}
		}

		if len(errs) > 0 && !slices.Contains(errs, nil) {
			yield(peer.AddrInfo{}, errs[0])
		}
	}
}
