package kubo

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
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
	Notes       []string // about what has no counterpart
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
		t.note("Kubo served no blocks (%s), but this node serves every connected peer, so it stays alone; see the settings network, listen and mdns", key)
	} else {
		t.network(c, private)
		t.addresses(c, private, identity)
	}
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
	for _, p := range c.Peering.Peers {
		if len(p.Addrs) == 0 {
			t.note("not imported: the peer %s of Peering.Peers, which has no address", p.ID)
		}
		for _, addr := range p.Addrs {
			peers = append(peers, strings.TrimSuffix(addr, "/p2p/"+p.ID)+"/p2p/"+p.ID)
		}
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
		t.note("not imported from Bootstrap and Peering.Peers, since the setting bootstrap would replace the public bootstrap peers: %s", strings.Join(peers, " "))
	}
}

// addresses keeps the node to the interfaces, and the ways of being found, that Kubo had.
func (t *Translation) addresses(c fsrepo.Config, private, identity bool) {
	unspoken := func(addr string) bool {
		if strings.HasSuffix(addr, "/quic-v1") { // QUIC has no pre-shared keys
			return private || c.Text("Swarm.Transports.Network.QUIC") == "false"
		}
		return path.Base(path.Dir(addr)) != "tcp" || c.Text("Swarm.Transports.Network.TCP") == "false"
	}
	swarm, found := c.Lookup("Addresses.Swarm")
	listen := slices.DeleteFunc(strings.Fields(swarm), unspoken)
	switch spoken := strings.Join(listen, ","); {
	case !found:
	case identity:
		t.set("listen", cmp.Or(spoken, loopback))
	case !strings.Contains(spoken, "/0.0.0.0/") || !strings.Contains(spoken, "/::/"): // free ports, since Kubo may run again
		t.set("listen", cmp.Or(regexp.MustCompile(`/(tcp|udp)/\d+`).ReplaceAllString(spoken, "/$1/0"), loopback))
	}
	announce := strings.Fields(c.Text("Addresses.Announce") + " " + c.Text("Addresses.AppendAnnounce"))
	if identity {
		t.set("announce", slices.DeleteFunc(slices.Clone(announce), unspoken)...)
	}
	if c.Text("Addresses.Announce") != "" {
		t.note("Kubo announced only Addresses.Announce, but this node also announces the addresses that it detects")
	}
	usual := regexp.MustCompile(`^/ip./(0\.0\.0\.0|::)/(tcp/4001$|udp/4001/)`)
	left := slices.DeleteFunc(append(strings.Fields(swarm), announce...), func(addr string) bool {
		if usual.MatchString(addr) {
			return true
		}
		return identity && !unspoken(addr)
	})
	if len(left) > 0 {
		t.note("not imported from Addresses.Swarm, Announce and AppendAnnounce (--identity takes the ports of TCP and QUIC): %s", strings.Join(left, " "))
	}
	if c.Text("Discovery.MDNS.Enabled") == "false" {
		t.set("mdns", "false")
	}
	if firstSet(c, "Swarm.RelayClient.Enabled=false Swarm.Transports.Network.Relay=false Swarm.DisableRelay=true Swarm.EnableHolePunching=false") != "" {
		t.set("nat_traversal", "false")
	}
}

func (t *Translation) gateway(c fsrepo.Config) {
	if c.Text("Gateway.NoFetch") == "true" {
		t.set("gateway_mode", "no-fetch")
	}
	addrs, found := c.Lookup("Addresses.Gateway")
	noTCP := found && !strings.Contains(addrs, "/tcp/")
	if noTCP || c.Text("Gateway.DeserializedResponses") == "false" {
		t.set("gateway", "off")
	}
}

// profile gives an add the CIDs that it had in Kubo: over RPC by options, and on the command line by a profile.
func (t *Translation) profile(c fsrepo.Config) {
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
