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
	return slices.Concat(ofNode(), ofStore(), ofExchange(), ofDHT(), ofGossip(), ofDocuments(), ofRelay())
}

func ofNode() []family {
	return []family{
		{"peers", "Peers that are connected.", gauge, "", one(func(s node.Stats) int { return s.Peers })},
		{"pins", "Pins.", gauge, "", one(func(s node.Stats) int { return s.Pins })},
		{"peer_faults_total", "Faults for which peers lost standing.", counter, "", one(func(s node.Stats) uint64 { return s.Standing.Faults })},
		{"peer_bans_total", "Peers that were banned for faults.", counter, "", one(func(s node.Stats) uint64 { return s.Standing.Bans })},
	}
}

func ofStore() []family {
	return []family{
		{"store_blocks", "Blocks in the repo.", gauge, "", one(func(s node.Stats) int64 { return s.Store.Blocks })},
		{"store_bytes", "Bytes of the blocks in the repo.", gauge, "", one(func(s node.Stats) int64 { return s.Store.Bytes })},
		{"store_disk_bytes", "Bytes that blocks and index take on disk.", gauge, "", one(func(s node.Stats) int64 { return s.Store.TakenBytes })},
		{"store_limit_bytes", "Bytes that blocks and index may take; 0 without a limit.", gauge, "", one(func(s node.Stats) int64 { return s.Store.SizeMax })},
		{"store_free_bytes", "Bytes that are free on the disk; -1 if unknown.", gauge, "", one(func(s node.Stats) int64 { return s.Store.FreeBytes })},
		{"store_collected_bytes_total", "Bytes of unpinned blocks removed, by gc or to make room.", counter, "", one(func(s node.Stats) int64 { return s.CollectedBytes })},
		{"store_commits_total", "Groups of writes that were synced.", counter, "", one(func(s node.Stats) int64 { return s.Store.Groups })},
		{"store_corrupt_blocks_total", "Blocks that were found damaged.", counter, "", one(func(s node.Stats) int64 { return s.Store.CorruptBlocks })},
	}
}

func ofExchange() []family {
	protocols := []string{"bitswap", "swarm"}
	return []family{
		{"exchange_received_bytes_total", "Bytes of blocks that came from peers.", counter, "protocol",
			each(protocols, func(s node.Stats) []int64 { return []int64{s.Exchange.BytesIn, s.Exchange.Swarm.BytesIn} })},
		{"exchange_sent_bytes_total", "Bytes of blocks that went to peers.", counter, "protocol",
			each(protocols, func(s node.Stats) []int64 { return []int64{s.Exchange.BytesOut, s.Exchange.Swarm.BytesOut} })},
		{"exchange_duplicate_bytes_total", "Bytes of blocks received twice.", counter, "protocol",
			each(protocols, func(s node.Stats) []int64 { return []int64{s.Exchange.DupBytes, s.Exchange.Swarm.DupBytes} })},
		{"exchange_junk_bytes_total", "Bytes that came and were never asked for.", counter, "", one(func(s node.Stats) int64 { return s.Exchange.JunkBytes })},
		{"exchange_sessions", "Running fetches.", gauge, "", one(func(s node.Stats) int { return s.Exchange.Sessions })},
		{"exchange_waiting_blocks", "Blocks that somebody waits for.", gauge, "", one(func(s node.Stats) int { return s.Exchange.Waiting })},
		{"exchange_failed_blocks_total", "Blocks that were given up.", counter, "", one(func(s node.Stats) int64 { return s.Exchange.Failed })},
	}
}

func ofDHT() []family {
	return []family{
		{"dht_table_peers", "Peers in the routing table.", gauge, "", one(func(s node.Stats) int { return s.DHT.TableSize })},
		{"dht_provided_cids", "CIDs that others find here.", gauge, "", one(func(s node.Stats) int { return s.DHT.Provided })},
		{"dht_pending_cids", "CIDs that wait for their first record to be sent.", gauge, "", one(func(s node.Stats) int { return s.DHT.Pending })},
		{"dht_provides_total", "Attempts to send a record; those that failed are made again.", counter, "result",
			each([]string{"done", "failed"}, func(s node.Stats) []uint64 { return []uint64{s.DHT.ProvidesDone, s.DHT.ProvidesFailed} })},
		{"dht_lookups_total", "Lookups that were begun.", counter, "", one(func(s node.Stats) uint64 { return s.DHT.Lookups })},
		{"dht_lookups_running", "Running lookups.", gauge, "", one(func(s node.Stats) int { return s.DHT.LookupsRunning })},
	}
}

func ofGossip() []family {
	return []family{
		{"gossip_topics", "Topics that the node is in.", gauge, "", one(func(s node.Stats) int { return s.Gossip.Topics })},
		{"gossip_mesh_links", "Peers that pass messages on, summed over topics.", gauge, "", one(func(s node.Stats) int { return s.Gossip.Links })},
		{"gossip_messages_total", "Messages that came, by what became of them.", counter, "result",
			each([]string{"delivered", "duplicate", "rejected", "undelivered"}, func(s node.Stats) []uint64 {
				return []uint64{s.Gossip.Delivered, s.Gossip.Duplicate, s.Gossip.Rejected, s.Gossip.Undelivered}
			})},
		{"gossip_unsent_total", "Messages that were dropped because a peer was slow.", counter, "", one(func(s node.Stats) uint64 { return s.Gossip.Unsent })},
	}
}

func ofDocuments() []family {
	return []family{
		{"documents", "Documents in the repo.", gauge, "", one(func(s node.Stats) int { return s.Docs.Docs })},
		{"documents_memory_bytes", "Bytes of memory that open documents take, about.", gauge, "", one(func(s node.Stats) int64 { return s.Docs.MemorySize })},
		{"documents_pulls_total", "Times that missing commits were asked for.", counter, "result",
			each([]string{"done", "failed"}, func(s node.Stats) []uint64 { return []uint64{s.Docs.Pulled, s.Docs.Failed} })},
		{"documents_received_bytes_total", "Bytes of commits that came from peers.", counter, "", one(func(s node.Stats) uint64 { return s.Docs.BytesIn })},
		{"documents_rejected_commits_total", "Commits that break a rule.", counter, "", one(func(s node.Stats) uint64 { return s.Docs.Rejected })},
		{"documents_forks_total", "Commits by authors who have two histories.", counter, "", one(func(s node.Stats) uint64 { return s.Docs.Forks })},
	}
}

func ofRelay() []family {
	return []family{
		{"relay_reservations", "Peers that hold a reservation at this relay.", gauge, "", one(func(s node.Stats) int { return s.Relay.Reservations })},
		{"relay_circuits", "Relayed connections that are open.", gauge, "", one(func(s node.Stats) int { return s.Relay.Circuits })},
		{"relay_circuits_opened_total", "Relayed connections that were established.", counter, "", one(func(s node.Stats) int64 { return s.Relay.CircuitsOpened })},
		{"relay_forwarded_bytes_total", "Bytes forwarded for other peers.", counter, "", one(func(s node.Stats) int64 { return s.Relay.Bytes })},
		{"relay_refused_reservations_total", "Reservations refused, by the policy or by a limit.", counter, "reason",
			each([]string{"denied", "full"}, func(s node.Stats) []int64 { return []int64{s.Relay.ReservationsDenied, s.Relay.ReservationsFull} })},
		{"relay_refused_circuits_total", "Relayed connections refused.", counter, "reason",
			each([]string{"denied", "full", "no_target"}, func(s node.Stats) []int64 {
				return []int64{s.Relay.CircuitsDenied, s.Relay.CircuitsFull, s.Relay.CircuitsNoTarget}
			})},
	}
}
