package kubo

import (
	"path"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
)

// Lists of Kubo's keys. A key includes those below it, and KEY=A|B stands only for these values. The notes name every
// key with a value that is neither translated nor alike, and so a key of a future version too.
const (
	// translated keys are carried over or explained by Translate.
	translated = `Identity Bootstrap Peering.Peers AutoConf.Enabled Discovery.MDNS.Enabled
		Gateway.NoFetch Gateway.DeserializedResponses Gateway.MaxConcurrentRequests
		Addresses.Swarm Addresses.Announce Addresses.AppendAnnounce Bitswap.ServerEnabled Bitswap.Libp2pEnabled
		Provide.Enabled Provider.Enabled Provide.DHT.Interval=0|0s Reprovider.Interval=0|0s Experimental.StrategicProviding
		Routing.Type=none|dhtclient|autoclient Addresses.NoAnnounce Swarm.AddrFilters
		Swarm.ConnMgr.Type=basic|none Swarm.ConnMgr.LowWater Swarm.ConnMgr.HighWater
		Swarm.RelayClient.Enabled Swarm.Transports.Network.Relay Swarm.DisableRelay Swarm.EnableHolePunching
		Import.CidVersion Import.UnixFSRawLeaves Import.UnixFSChunker Import.HashFunction Import.UnixFSFileMaxLinks
		Import.UnixFSHAMTDirectoryMaxFanout Import.UnixFSHAMTDirectorySizeThreshold Import.UnixFSHAMTDirectorySizeEstimation
		Import.UnixFSDirectoryMaxLinks Import.UnixFSDAGLayout Internal.UnixFSShardingSizeThreshold Experimental.ShardingEnabled`

	// alike are the values that ask for what this node does without a setting.
	alike = `Addresses.Gateway=/ip4/127.0.0.1/tcp/8080 Routing.Type=auto|dht Provide.Strategy=all|flat Reprovider.Strategy=all|flat
		Experimental=false AutoTLS=false HTTPRetrieval=false Ipns.UsePubsub=false Routing.AcceleratedDHTClient=false
		Routing.LoopbackAddressesOnLanDHT=false Pubsub.Enabled=true Pubsub.Router=gossipsub Pubsub.DisableSigning=false
		Swarm.RelayService.Enabled=false Swarm.EnableRelayHop=false Swarm.DisableNatPortMap=true Swarm.Transports.Network=true
		Gateway.ExposeRoutingAPI=false Gateway.NoDNSLink=true Gateway.Writable=false
		Gateway.HTTPHeaders.Access-Control-Allow-Origin=* Gateway.HTTPHeaders.Access-Control-Allow-Methods=GET
		Gateway.HTTPHeaders.Access-Control-Allow-Headers=X-Requested-With|Range|User-Agent AutoConf.URL=` + publicAutoConf

	// tuning keys concern Kubo's own machinery. They share one note.
	tuning = `Datastore.Spec Datastore.Type Datastore.Path Datastore.Params Datastore.NoSync Datastore.HashOnRead
		Datastore.BloomFilterSize Datastore.BlockKeyCacheSize Datastore.WriteThrough Datastore.GCPeriod Datastore.StorageGCWatermark
		Provide.DHT Provide.BloomFPRate Provider.WorkerCount Provider.Strategy Reprovider.Interval Import.BatchMaxNodes Import.BatchMaxSize
		Experimental.OptimisticProvide Experimental.OptimisticProvideJobsPoolSize Experimental.QUIC Migration Tour SupernodeRouting
		Ipns.ResolveCacheSize Discovery.MDNS.Interval AutoConf.RefreshInterval HTTPRetrieval.NumWorkers Mounts
		Swarm.DisableBandwidthMetrics Swarm.EnableAutoRelay Swarm.EnableAutoNATService Swarm.ConnMgr.GracePeriod Swarm.ConnMgr.SilencePeriod
		Version.SwarmCheckEnabled Version.SwarmCheckPercentThreshold Plugins.Plugins.telemetry`

	// unwritten are the defaults that Kubo applies to keys without a value, and that do not hold here, each with the
	// nearest setting. They share one note.
	unwritten = `AutoTLS.Enabled:announce HTTPRetrieval.Enabled:http_retrieval Swarm.RelayService.Enabled:relay
		Gateway.ExposeRoutingAPI:gateway_routing Gateway.MaxConcurrentRequests:gateway_concurrency`

	// advice says, for the keys before a colon, what holds here instead.
	advice = `Addresses.API API.Authorizations API.HTTPHeaders: the RPC API is off; see the settings kubo_api, kubo_api_auth and kubo_api_origins
		Addresses.Gateway: see the setting gateway
		Provide.Strategy Reprovider.Strategy: with the setting provide, this node announces the root of each pin, of each add and of each file written to MFS
		Routing.Type: this node uses the DHT; see the setting dht_server
		Routing.DelegatedRouters Routing.Routers Routing.Methods Ipns.DelegatedPublishers: see the setting routers
		HTTPRetrieval: see the setting http_retrieval, which has no lists of hosts
		Gateway.PublicGateways: see the settings gateway_hosts, gateway_subdomains and gateway_sites
		Gateway.NoDNSLink: this gateway serves the DNSLink of only the domains in the setting gateway_sites
		Swarm.DisableNatPortMap: this node asks the router for a port only with the setting port_mapping
		Swarm.Transports.Network: this node does not listen on a transport that was off, but dials by all
		Swarm.ResourceMgr: the limits follow the setting connections_high and the limit of open files
		Gateway.ExposeRoutingAPI: see the setting gateway_routing
		Gateway.HTTPHeaders Gateway.RootRedirect: use a reverse proxy
		Datastore.StorageMax: see the setting storage_max, which also limits pins
		Swarm.RelayService Swarm.EnableRelayHop: see the setting relay
		DNS.Resolvers: DNSLink uses the system's resolver
		Experimental.FilestoreEnabled: see p2pnode add --in-place
		Pinning.RemoteServices: this node pins nothing remotely`

	// defaultPeers are the bootstrap peers that ipfs init has written in some version.
	defaultPeers = `QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN QmQCU2EcMqAqQPR2i9bChDtGNJchTbq5TbXJJ16u19uLTa
		QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb QmcZf59bWwK5XFi76CZX8cbJ4BhTzzA3gU1ZjYZcYW3dwt
		QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ 12D3KooWKnDdG3iXw9eTFijk3EWSunZcFi54Zka4wmtqtt6rPxc8
		QmSoLMeWqB7YGVLJN3pNLQpmmEk35v6wYtsMGLzSr5QBU3 QmSoLPppuBtQSGwKDZT2M73ULpjvfd3aZ6ha4oFGL1KrGM
		QmSoLSafTMBsPKadTEgaXctDQVcqN88CNLHXMkTNwMKPnu QmSoLV4Bbm51jM9C4gDYZQ9Cy3U6aXMJDAbzgu2fzaDs64
		QmSoLer265NRgSp2LA3dPaeykiS1J6DifTC88f5uVQKNAd QmSoLju6m7xTh3DuokvT3886QRYqxAzb1kShaanJgW36yx
		QmSoLnSGccFuZQJzRadHn95W2CrSFmZuTdDWP8HXaHca9z QmSoLpPVmHKQ4XTPdz8tjDFgdeRFkpV8JgYq8JVJ69RrZm
		QmSoLueR4xBeUbY9WZ9xGUUxunbKWcrNFTDAadQJmocnWm`
)

func isDefaultPeer(addr string) bool {
	return slices.Contains(strings.Fields(defaultPeers), path.Base(addr))
}

// others names the keys that are not carried over. It prints no value, since some are secrets.
func (t *Translation) others(c fsrepo.Config) {
	var tuned []string
	for _, key := range c.Keys() {
		value := c.Text(key)
		if value == "" || listed(translated+" "+alike, key, value) != "" {
			continue
		}
		if group := listed(tuning, key, value); group != "" {
			tuned = append(tuned, group)
		} else if note := noteOn(key); !slices.Contains(t.Notes, note) {
			t.Notes = append(t.Notes, note)
		}
	}

	var defaults []string
	for entry := range strings.FieldsSeq(unwritten) {
		if key, setting, _ := strings.Cut(entry, ":"); c.Text(key) == "" {
			defaults = append(defaults, key+" (see "+setting+")")
		}
	}
	if len(defaults) > 0 {
		t.note("not imported: Kubo's defaults for %s", strings.Join(defaults, ", "))
	}
	if len(tuned) > 0 {
		t.note("not imported, and of use only to Kubo: %s", strings.Join(slices.Compact(tuned), ", "))
	}
}

// noteOn returns the note on a key that is not carried over, with advice if there is some.
func noteOn(key string) string {
	for line := range strings.SplitSeq(advice, "\n") {
		keys, text, _ := strings.Cut(line, ":")
		if group := listed(keys, key, ""); group != "" {
			return "not imported: " + group + ":" + text
		}
	}
	return "not imported: " + key
}

// listed returns the key of a list that includes key with all the members of its value, or "".
func listed(list, key, value string) string {
	for entry := range strings.FieldsSeq(list) {
		group, values, limited := strings.Cut(entry, "=")
		other := func(v string) bool { return limited && !slices.Contains(strings.Split(values, "|"), v) }
		if strings.HasPrefix(strings.ToLower(key)+".", strings.ToLower(group)+".") && !slices.ContainsFunc(strings.Fields(value), other) {
			return group
		}
	}
	return ""
}
