package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
)

// checkFilters reports the listeners that the node's own address filters block.
func (d *Doctor) checkFilters(context.Context) Finding {
	var found []string
	for _, c := range d.Filters.Conflicts(d.Host.Network().ListenAddresses()) {
		found = append(found, c.String())
	}
	if len(found) == 0 {
		return ok("no address filter blocks a listener")
	}

	slices.Sort(found)
	return warning(strings.Join(found, "; "), addrfilter.ConflictRemedy)
}
