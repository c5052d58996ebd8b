package kuboimport

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/kuborepo"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Setting is a key of config.toml and its value, as config set takes them.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Translation is Kubo's configuration in this program's terms.
type Translation struct {
	Settings []Setting
	Notes    []string // about what has no counterpart
}

func (t *Translation) set(key string, values ...string) {
	if len(values) > 0 {
		t.Settings = append(t.Settings, Setting{key, strings.Join(values, ",")})
	}
}

// Translate returns the settings that let a node take Kubo's place. private says that Kubo has a swarm.key. With
// identity the node gets Kubo's peer ID, so it also takes the addresses at which peers expect that ID.
func Translate(c kuborepo.Config, private, identity bool) (t Translation) {
	t.network(c, private)
	t.profile(c.Import)
	if on := c.Discovery.MDNS.Enabled; on != nil && !*on {
		t.set("mdns", "false")
	}
	if c.Gateway.NoFetch {
		t.set("gateway_mode", "no-fetch")
	}
	if identity {
		spoken := regexp.MustCompile(`/tcp/\d+$|/quic-v1$`)
		if private {
			spoken = regexp.MustCompile(`/tcp/\d+$`) // QUIC has no pre-shared keys
		}
		other := func(addr string) bool { return !spoken.MatchString(addr) }
		t.set("listen", slices.DeleteFunc(slices.Clone(c.Addresses.Swarm), other)...)
		t.set("announce", slices.DeleteFunc(slices.Concat(c.Addresses.Announce, c.Addresses.AppendAnnounce), other)...)
	}
	return t
}

// network joins the public network only if Kubo did, since that publishes the pins.
func (t *Translation) network(c kuborepo.Config, private bool) {
	peers := slices.DeleteFunc(slices.Clone(c.Bootstrap), func(addr string) bool { return addr == "auto" })
	public := len(peers) < len(c.Bootstrap) && !private
	for _, p := range c.Peering.Peers {
		for _, addr := range p.Addrs {
			peers = append(peers, addr+"/p2p/"+p.ID)
		}
	}
	switch {
	case !private && (len(c.Bootstrap) == 0 || c.Routing.Type == "none"):
		t.Notes = append(t.Notes, "Kubo had no bootstrap peers or no routing, so the node stays off the public network; to join it: p2pnode config set network ipfs")
	case public && len(peers) > 0:
		t.Notes = append(t.Notes, "not imported, since the setting bootstrap would replace the public bootstrap peers: "+strings.Join(peers, " "))
		fallthrough
	case public:
		t.set("network", "ipfs")
	default:
		t.set("bootstrap", peers...)
		t.set("network", "ipfs") // last, so that an interruption cannot leave it with the public bootstrap peers
	}
}

// profile picks the profile that gives an add the CIDs that it had in Kubo.
func (t *Translation) profile(i kuborepo.Import) {
	type shape struct {
		version, links int
		raw            bool
		chunker        string
	}
	plain := cmp.Or(i.HashFunction, "sha2-256") == "sha2-256" && cmp.Or(i.UnixFSDAGLayout, "balanced") == "balanced" &&
		i.UnixFSDirectoryMaxLinks == 0 && cmp.Or(i.UnixFSHAMTDirectoryMaxFanout, 256) == 256
	name := map[shape]string{
		{0, 174, false, "size-262144"}:  build.V0_2015.Name,
		{1, 1024, true, "size-1048576"}: build.V1_2025.Name,
	}[shape{i.CidVersion, cmp.Or(i.UnixFSFileMaxLinks, 174), i.UnixFSRawLeaves, cmp.Or(i.UnixFSChunker, "size-262144")}]
	if name == "" || !plain {
		t.Notes = append(t.Notes, "Kubo's Import settings match no profile, so p2pnode add gives a file another CID than ipfs add did")
		return
	}
	t.set("profile", name)
}
