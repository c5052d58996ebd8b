package doctor

import (
	"fmt"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// offlineVerdict concludes the diagnosis of content on a node without a network.
func offlineVerdict(p presence) Finding {
	if p.lacking > 0 {
		return problem("the content is missing, and cannot be fetched while the node is offline", startDaemon)
	}
	return warning("the content is stored locally, but peers cannot fetch it while the node is offline", startDaemon)
}

// providerVerdict concludes the diagnosis of local content. It is no better than the findings that it rests on.
func providerVerdict(provided, reached Finding) Finding {
	const local = "the content is stored locally, "
	switch {
	case provided.State == Problem:
		return problem(local+"but its provider record cannot be read", provided.Do)
	case reached.State != OK:
		return warning(local+"but some peers may be unable to reach this node", reached.Do)
	case provided.State != OK:
		return warning(local+"but peers cannot find it in the DHT", provided.Do)
	}
	return ok(local + "and peers can fetch it")
}

// verdict concludes the diagnosis of missing content from the provider lookup and the providers' answers.
func verdict(s search, all []holder) Finding {
	n := make(map[holding]int)
	direct := false
	why := dialerr.Unknown
	for _, h := range all {
		n[h.state]++
		direct = direct || h.state == holds && h.Path != string(nat.Relayed)
		if h.state == unreached && h.cause != dialerr.Unknown {
			why = h.cause
		}
	}
	const cannot = "the content cannot be fetched: "
	switch {
	case n[withdrawn] > 0:
		return problem(cannot+"the sender has withdrawn the ticket", newTicket)
	case direct:
		return ok("the content can be fetched from " + count(n[holds], "provider"))
	case n[holds] > 0:
		return ok(fmt.Sprintf("the content can be fetched from %s, at the speed of a relay", count(n[holds], "provider")))
	case n[mute] > 0:
		return problem(cannot+"no reachable provider answers block requests", retryProvider)
	case n[lacks] > 0:
		return problem(cannot+"no reachable provider still has it", addAgain)
	case n[unreached] > 0:
		return problem(fmt.Sprintf("%s%s found, none reachable", cannot, count(n[unreached], "provider")), fetchRemedy(why))
	case n[unproven] > 0:
		return problem(cannot+"no reachable peer proves the ticket", checkShare)
	case s.err != nil:
		return problem(cannot+"the provider lookup failed", joinNetwork)
	}
	return problem(cannot+"no provider was found", "check that a node with the content is online, and in the network that p2pnode status shows")
}
