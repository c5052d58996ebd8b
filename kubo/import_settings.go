package kubo

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
	"github.com/p2pnode/p2pnode/kubo/internal/rpc"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Setting is a key of config.toml and its value, as config set takes them.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Translation is Kubo's configuration in this program's terms.
type Translation struct {
	Settings    []Setting
	Notes       []string // about the keys that have no counterpart
	Public      bool     // Kubo was in the public network
	Unannounced string   // the choice that kept Kubo's pins out of the DHT, if any
}

func (t *Translation) set(key string, values ...string) {
	if len(values) > 0 {
		t.Settings = append(t.Settings, Setting{key, strings.Join(values, ",")})
	}
}

func (t *Translation) note(format string, args ...any) {
	t.Notes = append(t.Notes, fmt.Sprintf(format, args...))
}

// translate is Repo.Translate. private says that Kubo has a swarm.key.
func translate(c fsrepo.Config, private, identity bool) (t Translation) {
	t.Unannounced = unannounced(c)
	if t.Unannounced != "" {
		t.set("provide", "false")
		t.note("Kubo did not keep its pins announced (%s); to announce content here: p2pnode config set provide true", t.Unannounced)
	}
	t.restrictions(c) // before the network, so that an interrupted import never joins it without them
	if key := firstSet(c, servesNothing); key != "" {
		t.set("listen", loopback)
		t.set("mdns", "false")
		t.note("Kubo served no blocks (%s), but this node serves every connected peer, so it stays alone, without Bootstrap, Peering, "+
			"Addresses and Discovery; see the settings network, peering, listen and mdns", key)
	} else {
		t.network(c, private)
		t.addresses(c, private, identity)
		t.discovery(c)
	}
	t.watermarks(c)
	t.profile(c)
	t.gateway(c)
	t.others(c)
	return t
}

const (
	// loopback stands for listening nowhere, since an empty setting means everywhere.
	loopback = "/ip4/127.0.0.1/tcp/0"
	// servesNothing lists the choices with which Kubo sends no block to a peer.
	servesNothing = "Bitswap.ServerEnabled=false Bitswap.Libp2pEnabled=false"
	// publicAutoConf is the default source of the peers that "auto" stands for.
	publicAutoConf = "https://conf.ipfs-mainnet.org/autoconf.json"
)

// firstSet returns the first KEY=VALUE of a list that c has, or "".
func firstSet(c fsrepo.Config, choices string) string {
	for choice := range strings.FieldsSeq(choices) {
		if key, value, _ := strings.Cut(choice, "="); c.Text(key) == value {
			return choice
		}
	}
	return ""
}

// unannounced returns the choice, in the spelling of any version, that kept Kubo's pins out of the DHT, or "".
func unannounced(c fsrepo.Config) string {
	choice := firstSet(c, "Provide.Enabled=false Provider.Enabled=false Experimental.StrategicProviding=true "+
		"Routing.Type=none Routing.Type=delegated Routing.Type=custom "+servesNothing)
	for _, key := range []string{"Provide.DHT.Interval", "Reprovider.Interval"} {
		if d, err := time.ParseDuration(c.Text(key)); err == nil && d == 0 {
			choice = cmp.Or(choice, key+"=0")
		}
	}
	for _, key := range []string{"Provide.Strategy", "Reprovider.Strategy"} {
		if !regexp.MustCompile(`^$|default|all|flat|pinned|roots`).MatchString(c.Text(key)) {
			choice = cmp.Or(choice, key+"="+c.Text(key))
		}
	}
	return choice
}

// restrictions keeps Kubo's address filters, such as those of its server profile, and a DHT that is only a client.
func (t *Translation) restrictions(c fsrepo.Config) {
	t.set("addr_filters", strings.Fields(c.Text("Swarm.AddrFilters"))...)
	t.set("no_announce", strings.Fields(c.Text("Addresses.NoAnnounce"))...)
	if firstSet(c, "Routing.Type=dhtclient Routing.Type=autoclient Routing.Type=delegated") != "" {
		t.set("dht_server", "false")
	}
}

// network joins the public network only if Kubo did, since that publishes the pins.
func (t *Translation) network(c fsrepo.Config, private bool) {
	auto := c.Text("AutoConf.Enabled") != "false" && cmp.Or(c.Text("AutoConf.URL"), publicAutoConf) == publicAutoConf
	autoPeers := auto && slices.Contains(c.Bootstrap, "auto")
	public := !private && (autoPeers || slices.ContainsFunc(c.Bootstrap, isDefaultPeer))
	peers := slices.DeleteFunc(slices.Clone(c.Bootstrap), func(addr string) bool { return addr == "auto" || isDefaultPeer(addr) })
	noPeers := !public && len(peers) == 0
	alone := noPeers || firstSet(c, "Routing.Type=none Routing.Type=custom") != "" ||
		strings.Contains(c.Text("Swarm.AddrFilters"), "/ip4/0.0.0.0/ipcidr/0")
	if peering := t.peering(c); private && len(peers) == 0 {
		peers = peering // an empty setting would mean the public bootstrap peers
	}
	switch {
	case alone && !private:
		t.note("Kubo's Bootstrap, Routing.Type or Swarm.AddrFilters did not lead into the public network, so it is not chosen here; to join it: p2pnode config set network ipfs")
	case public:
		t.Public = true
		t.set("network", "ipfs")
	default:
		t.set("bootstrap", peers...)
		t.set("network", "ipfs") // last, so that an interruption cannot leave it with the public bootstrap peers
		return
	}
	if len(peers) > 0 {
		t.note("not imported from Bootstrap, since the setting bootstrap would replace the public bootstrap peers: %s", strings.Join(peers, " "))
	}
}

// peering keeps Peering.Peers, and returns those of its multiaddrs that have more than an ID.
func (t *Translation) peering(c fsrepo.Config) (located []string) {
	var all []string
	for _, p := range c.Peering.Peers {
		id := "/p2p/" + p.ID
		if len(p.Addrs) == 0 {
			all = append(all, id)
		}
		for _, addr := range p.Addrs {
			addr = strings.TrimSuffix(strings.TrimSuffix(addr, "/ipfs/"+p.ID), id) + id
			all, located = append(all, addr), append(located, addr)
		}
	}
	t.set("peering", all...)
	return located
}

// discovery turns off mDNS and NAT traversal if Kubo had them off.
func (t *Translation) discovery(c fsrepo.Config) {
	if c.Text("Discovery.MDNS.Enabled") == "false" {
		t.set("mdns", "false")
	}
	if firstSet(c, "Swarm.RelayClient.Enabled=false Swarm.Transports.Network.Relay=false Swarm.DisableRelay=true Swarm.EnableHolePunching=false") != "" {
		t.set("nat_traversal", "false")
	}
}

// watermarks keeps the limits of Kubo's connection manager.
func (t *Translation) watermarks(c fsrepo.Config) {
	low, _ := strconv.Atoi(c.Text("Swarm.ConnMgr.LowWater")) // 0 if it is not set
	high, _ := strconv.Atoi(c.Text("Swarm.ConnMgr.HighWater"))
	if firstSet(c, "Swarm.ConnMgr.Type=none Swarm.ConnMgr.LowWater=0 Swarm.ConnMgr.HighWater=0") != "" || (high > 0 && low > high) {
		t.note("not imported: Swarm.ConnMgr, which sets no range of connections; see the settings connections_low and connections_high")
		return
	}
	t.count(c, "Swarm.ConnMgr.HighWater", "connections_high")
	t.count(c, "Swarm.ConnMgr.LowWater", "connections_low")
}

// count keeps a limit, unless its value stands for none.
func (t *Translation) count(c fsrepo.Config, key, setting string) {
	const countMax = 1_000_000 // of the settings
	text := c.Text(key)
	if n, _ := strconv.Atoi(text); n > 0 && n <= countMax {
		t.set(setting, text)
	} else if text != "" {
		t.note("not imported: %s=%s, since this node always has a limit; see the setting %s", key, text, setting)
	}
}

func (t *Translation) gateway(c fsrepo.Config) {
	if c.Text("Gateway.NoFetch") == "true" {
		t.set("gateway_mode", "no-fetch")
	}
	if c.Text("Gateway.DeserializedResponses") == "false" {
		t.set("gateway_trustless", "true")
	}
	t.count(c, "Gateway.MaxConcurrentRequests", "gateway_concurrency")
	if addrs, found := c.Lookup("Addresses.Gateway"); found && !strings.Contains(addrs, "/tcp/") {
		t.set("gateway", "off")
	}

	for _, key := range c.Keys() {
		host := regexp.MustCompile(`(?i)^Gateway\.PublicGateways\.(.+)\.DeserializedResponses$`).FindStringSubmatch(key)
		if host != nil && c.Text(key) == "false" && c.Text("Gateway.DeserializedResponses") != "false" {
			t.note("Kubo served only trustless responses at %s; here that takes the setting gateway_trustless, which applies to all host names", host[1])
		}
	}
}

// profile gives an add the CIDs that it had in Kubo: over RPC by options, and on the command line by a profile.
func (t *Translation) profile(c fsrepo.Config) {
	// Each key that differs from its neutral value becomes a default option of add, if add accepts it. A row without
	// an option has no counterpart, so it is never accepted.
	var add rpc.AddDefaults
	exact := true
	for _, row := range []struct{ key, option, neutral string }{
		{"Import.CidVersion", "cid-version", ""},
		{"Import.UnixFSRawLeaves", "raw-leaves", ""},
		{"Import.UnixFSChunker", "chunker", "size-262144"},
		{"Import.HashFunction", "hash", "sha2-256"},
		{"Import.UnixFSFileMaxLinks", "max-file-links", "174"},
		{"Import.UnixFSHAMTDirectoryMaxFanout", "max-hamt-fanout", "256"},
		{"Import.UnixFSHAMTDirectorySizeThreshold", "hamt-threshold", "256KiB"},
		{"Internal.UnixFSShardingSizeThreshold", "hamt-threshold", "256KiB"},
		{"Import.UnixFSHAMTDirectorySizeEstimation", "hamt-estimation", "links"},
		{"Import.UnixFSDirectoryMaxLinks", "", "0"},
		{"Import.UnixFSDAGLayout", "", "balanced"},
		{"Experimental.ShardingEnabled", "", "false"},
	} {
		value := c.Text(row.key)
		if value == "" || value == row.neutral {
			continue
		}
		with := append(add, row.option+"="+value)
		if _, err := with.Profile(); err == nil {
			add = with
			continue
		}
		exact = false
		t.note("not imported: %s=%s, so add gives other CIDs than in Kubo, also over the RPC API", row.key, value)
	}

	t.set("kubo_api_add", add...)

	// The command line has only named profiles, so it follows Kubo only if all keys together equal one of them.
	p, _ := add.Profile() // tried above
	name := nameOf(p)
	if name != build.V0_2015.Name {
		t.note("Kubo's Import settings apply only to add, so files write, files mkdir, block put and dag put may give other CIDs")
	}
	if name != "" && exact {
		t.set("profile", name)
	} else if exact {
		t.note("Kubo's Import settings match no profile, so p2pnode add gives a file another CID than ipfs add does")
	}
}

// nameOf returns the name of the profile that gives the same CIDs as p, or "".
func nameOf(p build.Profile) string {
	if p.Hash != multihash.SHA2_256 || p.V0 != (p.Leaves == build.WrappedLeaves) {
		return ""
	}
	for _, named := range []build.Profile{build.V0_2015, build.V1_2025} {
		p.Name, p.Hash, p.Leaves = named.Name, named.Hash, named.Leaves
		if p == named {
			return p.Name
		}
	}
	return ""
}
