package node

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.opentelemetry.io/otel/trace"

	"github.com/p2pnode/p2pnode/blockstore"
)

// DefaultNetwork is the network that a node joins by default.
const DefaultNetwork = "p2pnode"

// StorageMaxMin is the lowest StorageMax; below it, the index's reserve would dominate.
const StorageMaxMin = 256e6

// Options configure a node. The zero value keeps everything in memory, listens on free ports of all interfaces and
// joins DefaultNetwork.
type Options struct {
	// Repo is the folder for the node's key, blocks and state; it is created if missing. Empty means in memory:
	// nothing outlives Close.
	Repo string

	// Withdrawals is a folder outside Repo, which several nodes may share. The node notes its last withdrawal of a ticket
	// there, so that an older copy of its repo knows itself as one, and pauses its tickets as a backup does. Empty means none.
	Withdrawals string

	// RebuildIndex rebuilds the block store's index from its segments before opening it, which repairs disk.ErrIndex.
	RebuildIndex bool

	// ReadOnly opens an existing repo or backup without changing it. Writes fail with ErrReadOnly, and RebuildIndex
	// has no effect.
	ReadOnly bool

	// Offline opens only the repo, without a libp2p host or network.
	Offline bool

	// Network is the name of the network; empty means DefaultNetwork, "ipfs"
	// the public IPFS network. Nodes of different networks do not see each other.
	Network string

	// Listen holds the multiaddrs to listen on. Nil means TCP and QUIC on all interfaces: on port 4101 if Repo is set
	// and the port is free, else on any port. An empty non-nil list disables listening. The error is ErrPortTaken if
	// a port is in use.
	Listen []string

	// NoBrowsers keeps the node from adding WebTransport and WebRTC-direct to each QUIC listener. Those in Listen still open.
	NoBrowsers bool

	// Bootstrap holds the multiaddrs, with /p2p/ID, of bootstrap peers.
	Bootstrap []string

	// Contacts are bootstrap peers that the owner has not chosen, such as those in a ticket. In DefaultNetwork they learn
	// no CID, like any peer that Bootstrap, Peering and [Node.Connect] do not name.
	Contacts []string

	// Peering holds the multiaddrs, with /p2p/ID, of peers to stay connected to: see [Node.AddPeering]. The node's own
	// ID is skipped, so that a group of nodes can share one list.
	Peering []string

	// NoMDNS disables peer discovery on the local network.
	NoMDNS bool

	// NoProvide publishes no provider records for content, and makes Provide fail. Peers that know a CID and this node
	// can still fetch it, and tickets, topics, services and documents work as usual.
	NoProvide bool

	// NoNATTraversal disables relay reservations and hole punching, so only peers that can dial the node directly
	// reach it.
	NoNATTraversal bool

	// Relay makes the node a circuit relay for peers of its network that are behind NAT. It needs an address that
	// they can dial.
	Relay bool

	// RelayPolicy holds a relay's allow-list and rates; the zero value serves the whole network at the
	// default rates. SetRelayPolicy changes it.
	RelayPolicy RelayPolicy

	// Announce holds multiaddrs to advertise besides the detected ones, such as a forwarded port or the public
	// address of a 1:1 NAT.
	Announce []string

	// NoAnnounce holds subnets, such as 10.0.0.0/8, and multiaddrs. The node names no such address of its own to any
	// peer, nor in a ticket. Peers still see the source address of a connection.
	NoAnnounce []string

	// AddrFilters are subnets in which no peer or HTTP provider is dialled, and from which no peer is accepted.
	AddrFilters []netip.Prefix

	// ConnectionsHigh is the number of connections above which the least useful ones are closed, until ConnectionsLow
	// are left. Peering peers and a relay's reservations come on top. The defaults are 96 and a third of
	// ConnectionsHigh; unless one is set, a node behind a NAT router keeps even fewer.
	ConnectionsLow, ConnectionsHigh int

	// NoDHTServer makes the node a client of the DHT even when it is reachable: it answers no lookups and stores no
	// records for others.
	NoDHTServer bool

	// NoMultipath makes the node send over one connection to each peer, with the system's congestion control. By
	// default it asks for BBR, and opens further connections on a path that loses packets.
	NoMultipath bool

	// PortMapping asks the router to forward a port, by UPnP or NAT-PMP.
	PortMapping bool

	// Internet makes the holders of this node's tickets meet through the public IPFS network, which is used only for
	// relays and the ticket's rendezvous key. It cannot be combined with PSK.
	Internet bool

	// InternetBootstrap holds multiaddrs, with /p2p/ID, that replace the built-in bootstrap peers of the public IPFS
	// network for internet tickets, both issued and received.
	InternetBootstrap []string

	// NoSwarm disables the swarm protocol. The node then speaks only bitswap, as other software does, and transfers
	// DAGs block by block.
	NoSwarm bool

	// PSK is the pre-shared key (32 bytes) of a private network; it restricts
	// the node to TCP and WebSocket, because QUIC cannot carry it.
	PSK []byte

	// Restrictions are the settings of config.toml that can restrict access, with the values that flags or the environment
	// have given them for this run. They have no effect on the node. It records them when it goes online, so that its
	// backups have them as SavedSettings.Restrictions.
	Restrictions map[string]string

	// Limits cap the bandwidth of blocks and of [Node.Dial]'s connections to and from peers outside the local network,
	// including relayed traffic. The zero value is unlimited. SetLimits changes them.
	Limits Limits
	// LimitLAN applies Limits to peers on this machine and in the local network too. A container's NAT can make remote
	// peers look like those.
	LimitLAN bool

	// Denylists are files in the compact denylist format (IPIP-383), or folders of *.deny files. They follow those in
	// the repo's folder denylists, and the last matching rule decides. Reads and adds of denied content fail with
	// ErrDenied, and it is neither served, fetched nor advertised. A running node reloads changed files.
	Denylists []string

	// Routers holds the URLs of delegated routers (/routing/v1), which are asked besides the DHT for providers, peers and
	// IPNS records. They learn the public CIDs that are searched for. It cannot be combined with PSK.
	Routers []string

	// HTTPRetrieval also fetches public blocks from providers that have an HTTPS address, and verifies them. It cannot be
	// combined with PSK.
	HTTPRetrieval bool

	// ProviderSubnets are private subnets in which HTTP providers, with or without TLS, and the peers that Routers name
	// may be dialled. Otherwise only public addresses are.
	ProviderSubnets []netip.Prefix

	// Host replaces the host that Open would create; Close leaves it open. Listen, PSK and Libp2p are then ignored,
	// and NoAnnounce and AddrFilters are an error. With a Repo, the host must have the repo's key. For a protocol of
	// your own, [Node.Listen] or [Node.Host] is simpler.
	Host host.Host

	// Libp2p holds extra options for the host that Open creates. An identity, connection manager or resource manager
	// replaces the default. With a Repo, an identity must be the repo's key.
	Libp2p []libp2p.Option

	// Store replaces the repo's block store; Close leaves it open.
	Store blockstore.Store

	// State replaces the repo's database of pins, provider journal and settings; Close leaves it open. Its batches
	// must be atomic.
	State datastore.Batching

	// StorageMax limits the bytes of blocks on disk, and is at least StorageMaxMin. At the limit, the least recently
	// used unpinned blocks are evicted; if all are pinned, adds fail with disk.ErrLimit. With 0, pinned blocks may
	// fill the disk, and unpinned ones a tenth of it.
	StorageMax int64

	// CacheSizeMax bounds the verified blocks kept in memory, in bytes;
	// 0 means 32 MiB, or less if Go's memory limit is below 384 MiB.
	CacheSizeMax int64

	// DocWindow is how long a document edit waits for others to share its commit, which one Undo reverts. Each Update
	// takes that much longer; with 0, each is a commit.
	DocWindow time.Duration

	// TrashTime is how long the node keeps a deleted document of a workspace; at least a minute. 0 means 30 days.
	TrashTime time.Duration

	// AutoCompact drops the old history of private documents, 30 days after all their writers have agreed.
	AutoCompact bool

	// FetchAttachments fetches every attachment of every document in the background, not only when it is opened.
	FetchAttachments bool

	// FreeAttachments removes the attachments of a forgotten or dropped document in the background. By default they wait for
	// [Node.GC].
	FreeAttachments bool

	// KeepFor makes the node a keeper: it stores and forwards, without their keys, the private documents that one of
	// these devices has created or offers as an owner. See docs/guides/run-a-keeper.md.
	KeepFor []peer.ID

	// KeepQuota limits the bytes of all kept documents with their attachments, and KeepOwnerQuota those of each owner.
	// 0 means no limit.
	KeepQuota, KeepOwnerQuota int64

	// DNS resolves DNSLink domains. Nil means the system's resolver, or none on an offline node.
	DNS DNSResolver

	// Logger receives the node's log; nil discards it.
	Logger *slog.Logger

	// TracerProvider records spans for adds and fetches whose context has a sampled
	// span; nil turns tracing off. See docs/operate/monitoring.md.
	TracerProvider trace.TracerProvider

	// TracePeers holds the IDs of the peers that share traces with this node, or "*" for all.
	TracePeers []string
}

// waysIn returns the addresses of all peers through which the node joins its network.
func (o Options) waysIn() []string { return slices.Concat(o.Bootstrap, o.Contacts) }

// withDefaults also copies the slices, which the caller may reuse or wipe after Open.
func (o Options) withDefaults() Options {
	o.Listen, o.Bootstrap, o.Announce = slices.Clone(o.Listen), slices.Clone(o.Bootstrap), slices.Clone(o.Announce)
	o.PSK, o.Libp2p, o.TracePeers = slices.Clone(o.PSK), slices.Clone(o.Libp2p), slices.Clone(o.TracePeers)
	o.Denylists, o.ProviderSubnets = slices.Clone(o.Denylists), slices.Clone(o.ProviderSubnets)
	o.AddrFilters, o.Contacts = slices.Clone(o.AddrFilters), slices.Clone(o.Contacts)
	if o.Network == "" {
		o.Network = DefaultNetwork
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return o
}
