package node

import (
	"log/slog"
	"slices"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"go.opentelemetry.io/otel/trace"

	"github.com/p2pnode/p2pnode/blockstore"
)

// DefaultNetwork is the network that a node joins when none is named.
const DefaultNetwork = "p2pnode"

// StorageMaxMin is the lowest StorageMax: of less, most would be kept free for the index.
const StorageMaxMin = 256e6

// Options says what a node is made of. The zero value is a node that keeps
// everything in memory, listens on free ports of all interfaces and joins
// DefaultNetwork.
type Options struct {
	// Repo is the folder that holds the node's key, blocks and state; it is
	// made if it is missing. Empty means memory: nothing outlives Close.
	Repo string

	// RebuildIndex makes the index of the block store anew from the segments
	// before it is opened: the cure for disk.ErrIndex.
	RebuildIndex bool

	// ReadOnly opens an existing repo without changing it, so that a backup stays one. Writes fail with
	// ErrReadOnly, and RebuildIndex has no effect.
	ReadOnly bool

	// Offline opens the repo alone: no host, no network, no listening.
	Offline bool

	// Network is the name of the network; empty means DefaultNetwork, "ipfs"
	// the public IPFS network. Nodes of different networks do not see each other.
	Network string

	// Listen holds the multiaddrs to listen on; nil means TCP and QUIC on all
	// interfaces, port 4101 if it is free and any other if not. A list that is empty and
	// not nil has the node listen on nothing. The error is ErrPortTaken when another program,
	// or node, has a port.
	Listen []string

	// Bootstrap holds multiaddrs, with /p2p/ID, of peers to join the network by.
	Bootstrap []string

	// NoMDNS turns off looking for peers on the local network.
	NoMDNS bool

	// NoNATTraversal keeps the node from having itself reached through its router: it then keeps no
	// place with a relay and punches no holes, and whoever cannot dial it does not reach it.
	NoNATTraversal bool

	// Relay has the node carry connections for peers of its network that sit behind routers. It needs
	// an address that they can dial.
	Relay bool

	// RelayPolicy holds a relay's allow-list and rates; the zero value serves the whole network at the
	// default rates. SetRelayPolicy changes it.
	RelayPolicy RelayPolicy

	// Announce holds multiaddrs that others are told beside those which the node finds itself: of a
	// port that a router forwards, or of a machine whose public address is not its own.
	Announce []string

	// PortMapping has the node ask its router to forward a port to it, by UPnP or NAT-PMP.
	PortMapping bool

	// Internet has the holders of every ticket that this node issues meet through the public IPFS
	// network, which is used for relays and the ticket's rendezvous key only. It is refused with a PSK.
	Internet bool

	// NoSwarm has the node speak bitswap alone, as other software does, and not the swarm
	// protocol beside it: DAGs are fetched and served block by block.
	NoSwarm bool

	// PSK is the pre-shared key (32 bytes) of a private network; it restricts
	// the node to TCP and WebSocket, because QUIC cannot carry it.
	PSK []byte

	// Limits bound the bytes per second of blocks to and from peers that are not on the
	// same network, together with all that a relay forwards; the zero value is unlimited. SetLimits changes them.
	Limits Limits

	// Host is used instead of making one; Close leaves it open. Listen, PSK
	// and Libp2p are then ignored.
	Host host.Host

	// Libp2p holds further options for the host that Open makes. Those that set
	// the identity, the connection manager or the resource manager replace ours.
	Libp2p []libp2p.Option

	// Store is used instead of the repo's block store; Close leaves it open.
	Store blockstore.Store

	// State is used instead of the repo's database of pins, provider journal
	// and settings; Close leaves it open. Its batches must be atomic.
	State datastore.Batching

	// StorageMax is how many bytes the repo's blocks may take on disk, StorageMaxMin at least. When they
	// do, what nobody has pinned makes room, the least recently used first; where all is pinned, adds
	// fail with disk.ErrLimit. 0 means that what is pinned may fill the disk, and the rest a tenth of it.
	StorageMax int64

	// CacheSizeMax bounds the verified blocks kept in memory, in bytes;
	// 0 means 32 MiB.
	CacheSizeMax int64

	// DocWindow is for how long edits of a document wait for others, to become one commit with
	// them, which one Undo takes back. Each Update takes so much longer; with 0 each is a commit.
	DocWindow time.Duration

	// Logger gets what an operator may want to know; nil discards it.
	Logger *slog.Logger

	// TracerProvider records spans for adds and fetches whose context has a sampled
	// span; nil turns tracing off. See docs/traces.md.
	TracerProvider trace.TracerProvider

	// TracePeers holds the IDs of the peers that traces extend to and from, or "*" for all.
	TracePeers []string
}

// withDefaults also copies the slices, which the caller may reuse or wipe after Open.
func (o Options) withDefaults() Options {
	o.Listen, o.Bootstrap, o.Announce = slices.Clone(o.Listen), slices.Clone(o.Bootstrap), slices.Clone(o.Announce)
	o.PSK, o.Libp2p, o.TracePeers = slices.Clone(o.PSK), slices.Clone(o.Libp2p), slices.Clone(o.TracePeers)
	if o.Network == "" {
		o.Network = DefaultNetwork
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}
