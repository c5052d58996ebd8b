package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/node"
)

const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

// families are all metrics that the node counts.
func families() []family {
	return slices.Concat(ofNode(), ofStore(), ofExchange(), ofDHT(), ofGossip(), ofDocuments(), ofRelay(), ofKeeper(), ofDenylists(), ofDelegated())
}

func ofNode() []family {
	return []family{
		{"peers", "Connected peers.", gauge, "", one(func(s node.Stats) int { return s.Peers })},
		{"pins", "Pinned roots, including those of following pins.", gauge, "", one(func(s node.Stats) int { return s.Pins })},
		{"following_pins", "Pins that follow a live ticket or a name.", gauge, "", one(func(s node.Stats) int { return s.FollowingPins })},
		{"web_sent_bytes_total", "Bytes that web links have sent to browsers.", counter, "", one(func(s node.Stats) int64 { return s.WebSentBytes })},
		{"peer_faults_total", "Faults that lowered a peer score.", counter, "", one(func(s node.Stats) uint64 { return s.Standing.Faults })},
		{"peer_bans_total", "Peers banned for a low peer score.", counter, "", one(func(s node.Stats) uint64 { return s.Standing.Bans })},
	}
}

func ofStore() []family {
	return []family{
		{"store_blocks", "Blocks in the repo.", gauge, "", one(func(s node.Stats) int64 { return s.Store.Blocks })},
		{"store_bytes", "Total size of the blocks in the repo.", gauge, "", one(func(s node.Stats) int64 { return s.Store.Bytes })},
		{"store_disk_bytes", "Disk space used by blocks and index.", gauge, "", one(func(s node.Stats) int64 { return s.Store.TakenBytes })},
		{"store_limit_bytes", "Disk space limit for blocks and index; 0 if unlimited.", gauge, "", one(func(s node.Stats) int64 { return s.Store.SizeMax })},
		{"store_free_bytes", "Free disk space; -1 if unknown.", gauge, "", one(func(s node.Stats) int64 { return s.Store.FreeBytes })},
		{"store_collected_bytes_total", "Bytes of unpinned blocks removed by gc or eviction.", counter, "", one(func(s node.Stats) int64 { return s.CollectedBytes })},
		{"store_commits_total", "Group commits synced to disk.", counter, "", one(func(s node.Stats) int64 { return s.Store.Groups })},
		{"store_corrupt_blocks_total", "Damaged blocks detected.", counter, "", one(func(s node.Stats) int64 { return s.Store.CorruptBlocks })},
	}
}

func ofExchange() []family {
	protocols := []string{"bitswap", "swarm"}
	return []family{
		{"exchange_received_bytes_total", "Block bytes received from peers.", counter, "protocol",
			each(protocols, func(s node.Stats) []int64 { return []int64{s.Exchange.BytesIn, s.Exchange.Swarm.BytesIn} })},
		{"exchange_sent_bytes_total", "Block bytes sent to peers.", counter, "protocol",
			each(protocols, func(s node.Stats) []int64 { return []int64{s.Exchange.BytesOut, s.Exchange.Swarm.BytesOut} })},
		{"exchange_duplicate_bytes_total", "Duplicate block bytes received.", counter, "protocol",
			each(protocols, func(s node.Stats) []int64 { return []int64{s.Exchange.DupBytes, s.Exchange.Swarm.DupBytes} })},
		{"exchange_junk_bytes_total", "Unrequested bytes received.", counter, "", one(func(s node.Stats) int64 { return s.Exchange.JunkBytes })},
		{"exchange_sessions", "Running fetches.", gauge, "", one(func(s node.Stats) int { return s.Exchange.Sessions })},
		{"exchange_waiting_blocks", "Blocks that readers are waiting for.", gauge, "", one(func(s node.Stats) int { return s.Exchange.Waiting })},
		{"exchange_failed_blocks_total", "Block fetches that failed.", counter, "", one(func(s node.Stats) int64 { return s.Exchange.Failed })},
	}
}

func ofDHT() []family {
	return []family{
		{"dht_table_peers", "Peers in the routing table.", gauge, "", one(func(s node.Stats) int { return s.DHT.TableSize })},
		{"dht_provided_cids", "CIDs that this node advertises with provider records.", gauge, "", one(func(s node.Stats) int { return s.DHT.Provided })},
		{"dht_pending_cids", "CIDs whose first provider record is not published yet.", gauge, "", one(func(s node.Stats) int { return s.DHT.Pending })},
		{"dht_provides_total", "Attempts to publish a provider record; failed ones are retried.", counter, "result",
			each([]string{"done", "failed"}, func(s node.Stats) []uint64 { return []uint64{s.DHT.ProvidesDone, s.DHT.ProvidesFailed} })},
		{"dht_lookups_total", "DHT lookups started.", counter, "", one(func(s node.Stats) uint64 { return s.DHT.Lookups })},
		{"dht_lookups_running", "Running lookups.", gauge, "", one(func(s node.Stats) int { return s.DHT.LookupsRunning })},
	}
}

func ofGossip() []family {
	return []family{
		{"gossip_topics", "Subscribed topics.", gauge, "", one(func(s node.Stats) int { return s.Gossip.Topics })},
		{"gossip_mesh_links", "Mesh peers, summed over topics.", gauge, "", one(func(s node.Stats) int { return s.Gossip.Links })},
		{"gossip_messages_total", "Messages received, by outcome.", counter, "result",
			each([]string{"delivered", "duplicate", "rejected", "undelivered"}, func(s node.Stats) []uint64 {
				return []uint64{s.Gossip.Delivered, s.Gossip.Duplicate, s.Gossip.Rejected, s.Gossip.Undelivered}
			})},
		{"gossip_unsent_total", "Messages dropped because a peer was slow.", counter, "", one(func(s node.Stats) uint64 { return s.Gossip.Unsent })},
	}
}

func ofDocuments() []family {
	return []family{
		{"documents", "Documents in the repo.", gauge, "", one(func(s node.Stats) int { return s.Docs.Docs })},
		{"documents_memory_bytes", "Estimated memory used by open documents.", gauge, "", one(func(s node.Stats) int64 { return s.Docs.MemorySize })},
		{"documents_pulls_total", "Requests for missing commits.", counter, "result",
			each([]string{"done", "failed"}, func(s node.Stats) []uint64 { return []uint64{s.Docs.Pulled, s.Docs.Failed} })},
		{"documents_received_bytes_total", "Commit bytes received from peers.", counter, "", one(func(s node.Stats) uint64 { return s.Docs.BytesIn })},
		{"documents_rejected_commits_total", "Commits rejected as invalid.", counter, "", one(func(s node.Stats) uint64 { return s.Docs.Rejected })},
		{"documents_forks_total", "Commits that fork their author's history (equivocation).", counter, "", one(func(s node.Stats) uint64 { return s.Docs.Forks })},
	}
}

func ofRelay() []family {
	return []family{
		{"relay_reservations", "Peers that hold a reservation at this relay.", gauge, "", one(func(s node.Stats) int { return s.Relay.Reservations })},
		{"relay_circuits", "Open relayed connections.", gauge, "", one(func(s node.Stats) int { return s.Relay.Circuits })},
		{"relay_circuits_opened_total", "Relayed connections established.", counter, "", one(func(s node.Stats) int64 { return s.Relay.CircuitsOpened })},
		{"relay_forwarded_bytes_total", "Bytes forwarded for other peers.", counter, "", one(func(s node.Stats) int64 { return s.Relay.Bytes })},
		{"relay_refused_reservations_total", "Reservations refused, by the policy or by a limit.", counter, "reason",
			each([]string{"denied", "full"}, func(s node.Stats) []int64 { return []int64{s.Relay.ReservationsDenied, s.Relay.ReservationsFull} })},
		{"relay_refused_circuits_total", "Relayed connections refused.", counter, "reason",
			each([]string{"denied", "full", "no_target"}, func(s node.Stats) []int64 {
				return []int64{s.Relay.CircuitsDenied, s.Relay.CircuitsFull, s.Relay.CircuitsNoTarget}
			})},
	}
}

func ofKeeper() []family {
	return []family{
		{"keeper_documents", "Documents that this node stores as a keeper.", gauge, "", one(func(s node.Stats) int { return s.Keeper.Docs })},
		{"keeper_bytes", "Size of the kept documents and their attachments.", gauge, "", one(func(s node.Stats) int64 { return s.Keeper.Size })},
		{"keeper_quota_bytes", "Size limit for all kept documents; 0 if unlimited.", gauge, "", one(func(s node.Stats) int64 { return s.Keeper.SizeMax })},
		{"keeper_blocked_documents", "Kept documents that cannot grow.", gauge, "reason",
			each([]string{"quota", "unserved"}, func(s node.Stats) []int { return []int{s.Keeper.OverQuota, s.Keeper.Unserved} })},
		{"keeper_refusals_total", "Offers, commits and attachments that the keeper refused.", counter, "reason",
			each([]string{"quota", "unserved"}, func(s node.Stats) []uint64 { return []uint64{s.Keeper.RefusedQuota, s.Keeper.RefusedPeer} })},
	}
}

func ofDenylists() []family {
	return []family{
		{"denylist_rules", "Rules in the loaded denylists.", gauge, "", one(func(s node.Stats) int { return s.Denylists.Rules })},
		{"denylist_invalid_lines", "Lines of denylists that were skipped.", gauge, "", one(func(s node.Stats) int { return s.Denylists.Invalid })},
		{"denylist_stale_files", "Denylists that cannot be read, and keep their earlier rules.", gauge, "", one(func(s node.Stats) int { return s.Denylists.Stale })},
		{"denylist_matches_total", "Checks that ended in a denial.", counter, "", one(func(s node.Stats) uint64 { return s.Denylists.Matches })},
	}
}

func ofDelegated() []family {
	return []family{
		{"router_requests_total", "Requests to delegated routers.", counter, "", one(func(s node.Stats) uint64 { return s.Delegated.Lookups })},
		{"router_failures_total", "Requests to delegated routers that failed.", counter, "", one(func(s node.Stats) uint64 { return s.Delegated.LookupsFailed })},
		{"http_received_bytes_total", "Verified block bytes from HTTP providers.", counter, "", one(func(s node.Stats) uint64 { return s.Delegated.Bytes })},
		{"http_failures_total", "Block requests that failed by an HTTP provider's fault.", counter, "", one(func(s node.Stats) uint64 { return s.Delegated.BlocksFailed })},
		{"http_corrupt_blocks_total", "Responses of HTTP providers that did not match their CID.", counter, "", one(func(s node.Stats) uint64 { return s.Delegated.BlocksCorrupt })},
		{"provider_refused_addresses_total", "Addresses of providers that were not dialled.", counter, "", one(func(s node.Stats) uint64 { return s.Delegated.RefusedAddress })},
	}
}
