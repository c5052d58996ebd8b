// Package config reads and edits the daemon's configuration. A flag overrides the
// environment, which overrides config.toml in the repo, which overrides the default.
//
// To add a setting, give Config a field and Config.Settings a row; the flag, the
// environment variable and the config commands follow from that row.
//
// Invariant: every value that Load or ApplyFlags stores has passed its setting's check.
package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/node"
)

// Off is the address of a service that is turned off.
const Off = "off"

// JSON is the LogFormat of one JSON object a line.
const JSON = "json"

// Config holds the value of every setting. Settings documents the fields.
type Config struct {
	Network      string
	Listen       []string
	Browsers     bool
	Bootstrap    []string
	Peering      []string
	MDNS         bool
	Provide      bool
	NATTraversal bool
	Relay        bool
	Announce     []string
	NoAnnounce   []string
	AddrFilters  []string
	DHTServer    bool
	Multipath    bool
	PortMapping  bool
	Internet     bool
	PSKFile      string

	ConnectionsLow  string
	ConnectionsHigh string

	RelayAllow    []string
	RelayRate     string
	RelayPeerRate string

	KeepFor          []string
	KeepQuota        string
	KeepOwnerQuota   string
	FetchAttachments bool

	Web     string
	WebURL  string
	WebFor  []string
	WebRate string

	Gateway           string
	GatewayFixedPort  bool
	GatewayHosts      []string
	GatewaySubdomains []string
	GatewaySites      []string
	GatewayMode       string
	GatewayRouting    bool
	API               string

	GatewayTrustless        bool
	GatewayTrustlessHosts   []string
	GatewayRetrievalTimeout string
	GatewayConcurrency      string

	KuboAPI        string
	KuboAPIAuth    string
	KuboAPIOrigins []string
	KuboAPIWebRTC  bool
	KuboAPIAdd     []string

	Denylists       []string
	Routers         []string
	HTTPRetrieval   bool
	ProviderSubnets []string

	InternetBootstrap []string

	LimitUp    string
	LimitDown  string
	LimitLAN   bool
	StorageMax string
	Profile    string

	Metrics    string
	Traces     string
	TracePeers []string
	LogLevel   string
	LogFormat  string

	repo    string
	origins map[string]string // by key; defaults have no entry
}

// Default returns the configuration in which nothing is set.
func Default() *Config {
	c := &Config{origins: make(map[string]string)}
	for _, s := range c.Settings() {
		s.store(s.Default)
	}
	return c
}

// Settings returns all settings, bound to the fields of c, in the order they are listed.
func (c *Config) Settings() []Setting {
	return []Setting{
		{"network", &c.Network, "p2pnode", "name of the network to join; ipfs is the public IPFS network", checkNetwork},
		{"listen", &c.Listen, []string(nil), "multiaddrs to listen on; if empty, TCP and QUIC on port 4101, or on a free port if that is in use", checkAddr},
		{"browsers", &c.Browsers, true, "accept browsers as peers, by WebTransport and WebRTC-direct on each QUIC port", nil},
		{"bootstrap", &c.Bootstrap, []string(nil), "multiaddrs of bootstrap peers, each ending in /p2p/ID", checkPeerAddr},
		{"peering", &c.Peering, []string(nil), "multiaddrs, each ending in /p2p/ID, or IDs of peers that are kept connected and asked for blocks first", CheckPeering},
		{"mdns", &c.MDNS, true, "discover peers on the local network by mDNS", nil},
		{"provide", &c.Provide, true, "announce public content in the DHT", nil},
		{"nat_traversal", &c.NATTraversal, true, "use relays and hole punching to stay reachable behind NAT", nil},
		{"relay", &c.Relay, false, "act as a circuit relay for this network's peers behind NAT; needs a public address", nil},
		{"relay_allow", &c.RelayAllow, []string(nil), "peer IDs that may hold a reservation at this relay; empty admits the whole network, and none admits no peer", checkAllowed},
		{"relay_rate", &c.RelayRate, "100mbit", "total bandwidth limit of this relay; 0 is unlimited", checkLimit},
		{"relay_peer_rate", &c.RelayPeerRate, "25mbit", "relay bandwidth limit from and to each peer; 0 is unlimited", checkLimit},
		{"announce", &c.Announce, []string(nil), "multiaddrs to advertise in addition to the detected ones, such as a forwarded port or a 1:1 NAT address", checkAddr},
		{"no_announce", &c.NoAnnounce, []string(nil), "subnets, such as 10.0.0.0/8, and multiaddrs; no such address of this node is advertised or put into a ticket", checkSubnetOrAddr},
		{"addr_filters", &c.AddrFilters, []string(nil), "subnets, such as 10.0.0.0/8, in which no peer is dialled and from which none is accepted", checkSubnet},
		{"connections_high", &c.ConnectionsHigh, "", "number of connections to peers above which the least useful are closed; if empty, 96 or three times connections_low, and fewer behind NAT", checkCount},
		{"connections_low", &c.ConnectionsLow, "", "number of connections to peers that are then kept; if empty, a third of connections_high", checkCount},
		{"dht_server", &c.DHTServer, true, "answer the DHT requests of other peers while this node is reachable", nil},
		{"multipath", &c.Multipath, true, "send with BBR, or over several connections, to fill a link that loses packets", nil},
		{"port_mapping", &c.PortMapping, false, "request a port mapping from the router, by UPnP or NAT-PMP", nil},
		{"internet", &c.Internet, false, "connect to ticket holders through the public IPFS network; incompatible with psk_file", nil},
		{"internet_bootstrap", &c.InternetBootstrap, []string(nil), "multiaddrs that replace the built-in public bootstrap peers for internet tickets", checkPeerAddr},
		{"psk_file", &c.PSKFile, "", "file with the pre-shared key of a private network: 32 bytes in hex, or a libp2p swarm.key", checkPath},
		{"gateway", &c.Gateway, "127.0.0.1:8080", "host:port of the HTTP gateway, or off; the next free port replaces one that is in use", checkListen},
		{"gateway_fixed_port", &c.GatewayFixedPort, false, "fail if the gateway port is in use, instead of taking the next free one", nil},
		{"gateway_hosts", &c.GatewayHosts, []string(nil), "host names that the gateway accepts, such as files.example.org behind a reverse proxy; * accepts all", checkGatewayHost},
		{"gateway_subdomains", &c.GatewaySubdomains, []string(nil), "domains with wildcard DNS for a subdomain gateway, which gives each site its own origin: CID.ipfs.example.org", checkGatewayDomain},
		{"gateway_sites", &c.GatewaySites, []string(nil), "domains whose DNSLink the gateway serves as a website; * for all", checkGatewayHost},
		{"gateway_mode", &c.GatewayMode, GatewayFetch, "what the gateway serves: fetch for any content, no-fetch for blocks in the repo, pinned for pins and public shares", checkGatewayMode},
		{"gateway_trustless", &c.GatewayTrustless, false, "serve only responses that clients can verify: blocks, CARs and IPNS records, but no files or sites", nil},
		{"gateway_trustless_hosts", &c.GatewayTrustlessHosts, []string(nil), "host names that the gateway accepts, and under which it serves only verifiable responses, as with gateway_trustless", checkTrustlessHost},
		{"gateway_retrieval_timeout", &c.GatewayRetrievalTimeout, "30s", "how long a gateway request may wait for its next content before it fails with 504; above 30s, a search that finds nothing is repeated until then", checkRetrievalTimeout},
		{"gateway_concurrency", &c.GatewayConcurrency, "", "number of requests that the gateway runs at once, beyond which clients get 429; if empty, 128", checkCount},
		{"gateway_routing", &c.GatewayRouting, false, "serve delegated routing (/routing/v1) on the gateway's port", nil},
		{"web", &c.Web, Off, "host:port on which this daemon hosts the web links of other peers, behind a reverse proxy, or off", checkListen},
		{"web_url", &c.WebURL, "", "URL at which browsers reach those links, such as https://files.example.org", checkWebURL},
		{"web_for", &c.WebFor, []string(nil), "peer IDs of the senders whose web links this daemon hosts", checkSender},
		{"web_rate", &c.WebRate, "100mbit", "total bandwidth limit of the hosted web links; 0 is unlimited", checkLimit},
		{"denylists", &c.Denylists, []string(nil), "denylists (IPIP-383), or folders of them, in addition to denylists/*.deny in the repo; changes apply without a restart", checkDenylist},
		{"routers", &c.Routers, []string(nil), "URLs of delegated routers to ask besides the DHT; they learn the public CIDs that are searched for", checkRouter},
		{"http_retrieval", &c.HTTPRetrieval, false, "also fetch public blocks from providers with an HTTPS address", nil},
		{"provider_subnets", &c.ProviderSubnets, []string(nil), "private subnets, such as 10.0.0.0/8, in which HTTP providers and the peers from routers may be dialled", checkSubnet},
		{"api", &c.API, Off, "loopback host:port for the control API, in addition to its socket, or off", checkAPI},
		{"kubo_api", &c.KuboAPI, Off, "host:port or unix:PATH for Kubo's RPC API (/api/v0), such as 127.0.0.1:5001, or off", checkKuboAPI},
		{"kubo_api_auth", &c.KuboAPIAuth, "", "credential for Kubo's RPC API: bearer:TOKEN, basic:USER:PASSWORD, or file:PATH with one per line; required beyond loopback unless it is none", checkKuboAuth},
		{"kubo_api_origins", &c.KuboAPIOrigins, []string(nil), "origins of web pages that may call Kubo's RPC API, such as https://app.example.org; * allows all", checkOrigin},
		{"kubo_api_add", &c.KuboAPIAdd, []string(nil), "defaults for the options of add in Kubo's RPC API, such as cid-version=1", checkKuboAdd},
		{"kubo_api_webrtc", &c.KuboAPIWebRTC, false, "list WebRTC-direct addresses in Kubo's RPC API, although ipfs-http-client fails on them; if unset, such an address in listen turns it on", nil},
		{"metrics", &c.Metrics, Off, "host:port for Prometheus /metrics, /healthz and /readyz, or off", checkListen},
		{"limit_up", &c.LimitUp, "0", "upload limit outside the local network, including relayed traffic, such as 2mbit or 1MB; 0 is unlimited", checkLimit},
		{"limit_down", &c.LimitDown, "0", "download limit outside the local network, including relayed traffic; 0 is unlimited", checkLimit},
		{"limit_lan", &c.LimitLAN, false, "apply limit_up and limit_down to peers on this machine and in the local network too", nil},
		{"storage_max", &c.StorageMax, "", "disk space limit for blocks, such as 50GB; unpinned blocks are evicted to stay below it; if empty, unpinned blocks may use a tenth of the disk and pins are unlimited", checkStorage},
		{"profile", &c.Profile, "unixfs-v1-2025", "chunking and CID profile of add and share: unixfs-v1-2025, or unixfs-v0-2015 for the CIDs of Kubo's defaults", checkProfile},
		{"fetch_attachments", &c.FetchAttachments, false, "fetch all attachments of documents in the background, instead of on demand", nil},
		{"keep_for", &c.KeepFor, []string(nil), "peer IDs of the owners whose private documents this node stores and forwards as a keeper; empty turns the keeper off", checkOwner},
		{"keep_quota", &c.KeepQuota, "10GB", "size limit for all kept documents and their attachments; 0 is unlimited", checkQuota},
		{"keep_owner_quota", &c.KeepOwnerQuota, "0", "size limit for the kept documents of each owner, such as 1GB; 0 is unlimited", checkQuota},
		{"log_level", &c.LogLevel, "warn", "minimum log level: debug, info, warn or error", checkLevel},
		{"log_format", &c.LogFormat, "text", "log format: text, or json for one object per line", checkFormat},
		{"traces", &c.Traces, Off, "URL of an OpenTelemetry collector (OTLP over HTTP), such as http://127.0.0.1:4318, or off", checkCollector},
		{"trace_peers", &c.TracePeers, []string(nil), "peer IDs with which trace context is exchanged; * for all", checkTracePeer},
	}
}

// Load reads the environment and the configuration file of the repo in dir, which need not exist.
func Load(dir string) (*Config, error) {
	path := filepath.Join(dir, fileName)
	file, err := readFile(path)
	if err != nil {
		return nil, err
	}
	c := Default()
	c.repo = dir
	for _, s := range c.Settings() {
		if err := c.load(s, path, file); err != nil {
			return nil, err
		}
	}
	c.locatePSK()
	return c, nil
}

// LoadDenylists returns the setting denylists, even if a mistake in another setting makes Load fail.
func LoadDenylists(dir string) ([]string, error) {
	c := Default()
	s, err := c.Find("denylists")
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, fileName)
	file, err := readStatement(path, s.Key)
	if err != nil {
		return nil, err
	}
	err = c.load(s, path, file)
	return c.Denylists, err
}

// load sets s from the decoded file at path, and then from the environment.
func (c *Config) load(s Setting, path string, file map[string]any) error {
	if raw, ok := file[s.Key]; ok {
		if err := s.set(raw); err != nil {
			return invalid("edit the file, or run: p2pnode config set "+s.Key+" VALUE", "read %s: %s: %v", path, s.Key, err)
		}
		c.origins[s.Key] = path
	}
	if text := unquote(os.Getenv(s.Env())); text != "" {
		if err := s.parse(text); err != nil {
			return invalid("correct or unset the variable; "+s.hint(), "read $%s: %v", s.Env(), err)
		}
		c.origins[s.Key] = "$" + s.Env()
	}
	return nil
}

// IsSet reports whether a flag, the environment or the file sets key.
func (c *Config) IsSet(key string) bool { return c.origins[key] != "" }

// IsOverridden reports whether a flag or the environment sets key.
func (c *Config) IsOverridden(key string) bool {
	return c.IsSet(key) && c.origins[key] != filepath.Join(c.repo, fileName)
}

// Origin returns the flag, variable or file that sets key, or "default".
func (c *Config) Origin(key string) string { return cmp.Or(c.origins[key], "default") }

// Level returns LogLevel parsed.
func (c *Config) Level() (l slog.Level) {
	_ = l.UnmarshalText([]byte(c.LogLevel)) // checked when set
	return l
}

// StorageBytes returns StorageMax in bytes, or 0 if there is no limit.
func (c *Config) StorageBytes() int64 {
	n, _ := parseStorage(c.StorageMax) // checked when set
	return n
}

// WithdrawalsFolder returns node.Options.Withdrawals for all repos of this user.
func WithdrawalsFolder() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "p2pnode-withdrawals")
}

// NodeOptions returns the options of a node with the repo in dir. It reads PSKFile.
func (c *Config) NodeOptions(dir string, log *slog.Logger) (node.Options, error) {
	if c.Internet && c.PSKFile != "" {
		return node.Options{}, invalid("turn off one of the two settings",
			"use internet (%s) with psk_file (%s): a private network never contacts the public one", c.Origin("internet"), c.Origin("psk_file"))
	}

	// An error from here on is returned at the end, together with the options.
	psk, err := readPSK(c.PSKFile)
	up, _ := ParseLimit(c.LimitUp) // checked when set
	down, _ := ParseLimit(c.LimitDown)
	o := node.Options{
		Repo:           dir,
		Network:        c.Network,
		Bootstrap:      c.Bootstrap,
		NoBrowsers:     !c.Browsers,
		Peering:        c.Peering,
		NoMDNS:         !c.MDNS,
		NoProvide:      !c.Provide,
		NoNATTraversal: !c.NATTraversal,
		Relay:          c.Relay,
		RelayPolicy:    c.RelayPolicy(),
		Announce:       c.Announce,
		NoAnnounce:     c.NoAnnounce,
		AddrFilters:    parseSubnets(c.AddrFilters),
		NoDHTServer:    !c.DHTServer,
		NoMultipath:    !c.Multipath,
		PortMapping:    c.PortMapping,
		Internet:       c.Internet,
		PSK:            psk,
		Limits:         node.Limits{UpBytesPerSec: up, DownBytesPerSec: down},
		LimitLAN:       c.LimitLAN,
		StorageMax:     c.StorageBytes(),
		TracePeers:     c.TracePeers,
		Logger:         log,
	}
	o.FetchAttachments = c.FetchAttachments
	o.Withdrawals = WithdrawalsFolder()
	o.Restrictions = c.overrides()
	o.Denylists = c.Denylists
	o.InternetBootstrap = c.InternetBootstrap

	err = cmp.Or(err, c.setRouters(&o), c.setWatermarks(&o))
	c.SetKeeper(&o)
	if len(c.Listen) > 0 { // to a node, an empty list means listening on nothing
		o.Listen = c.Listen
	}
	return o, err
}

// An Error describes an invalid configuration.
type Error struct {
	Message string
	Hint    string // what to do; may be empty
}

func (e *Error) Error() string { return e.Message }

func invalid(hint, format string, args ...any) error {
	return &Error{Message: fmt.Sprintf(format, args...), Hint: hint}
}

// DisableServers turns off every server but the control socket, for a command that serves the repo itself.
func (c *Config) DisableServers() {
	c.Gateway, c.API, c.KuboAPI, c.Metrics, c.Web = Off, Off, Off, Off, Off
}
