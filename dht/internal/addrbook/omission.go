package addrbook

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// omissionsMax bounds a server's balance of omissions, so that its old conduct is soon outweighed.
const omissionsMax = 64

// NoteOmission records that one server's answer lacked another that belonged in it. It ignores unknown servers.
func (b *Book) NoteOmission(by, of peer.ID) {
	b.update(by, func(e *entry) { e.omitted = max(e.omitted-1, -omissionsMax) })
	b.update(of, func(e *entry) { e.omitted = min(e.omitted+1, omissionsMax) })
}

// MostOmitted returns up to count reachable servers that were omitted more often than they have omitted others, the
// clearest case first. Sybils that name only each other thus point out the honest servers.
func (b *Book) MostOmitted(count int) (servers []Server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var omitted []*entry
	for _, e := range b.entries {
		if e.omitted > 0 && e.State != Unreachable {
			omitted = append(omitted, e)
		}
	}
	slices.SortStableFunc(omitted, func(a, b *entry) int { return cmp.Compare(b.omitted, a.omitted) })
	for _, e := range omitted[:min(len(omitted), count)] {
		servers = append(servers, e.Server)
	}
	return servers
}
