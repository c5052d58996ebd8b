package kubo

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
)

func TestTranslate(t *testing.T) {
	const (
		old   = "{profile unixfs-v0-2015}"
		ports = `"Addresses":{"Swarm":["/ip4/0.0.0.0/tcp/4001","/ip4/0.0.0.0/udp/4001/quic-v1",` +
			`"/ip4/0.0.0.0/udp/4001/webrtc-direct","/ip4/0.0.0.0/udp/4001/quic-v1/webtransport"]}`
	)
	for _, c := range []struct {
		config            string
		private, identity bool
		want              string
		notes             int // besides the one on Kubo's unwritten defaults
	}{
		{config: `{"Bootstrap":["auto"],` + ports + `}`, want: "[{network ipfs} {listen /ip4/0.0.0.0/tcp/0,/ip4/0.0.0.0/udp/0/quic-v1} " + old + "]", notes: 1},
		{config: `{"Bootstrap":["auto"],` + ports + `}`, identity: true, want: "[{network ipfs} {listen /ip4/0.0.0.0/tcp/4001,/ip4/0.0.0.0/udp/4001/quic-v1} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"Swarm":{"Transports":{"Network":{"WebTransport":false}}},` + ports + `}`, identity: true, notes: 1,
			want: "[{network ipfs} {browsers false} {listen /ip4/0.0.0.0/tcp/4001,/ip4/0.0.0.0/udp/4001/quic-v1,/ip4/0.0.0.0/udp/4001/webrtc-direct} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"Addresses":{"Swarm":["/ip4/127.0.0.1/tcp/4002/ws","/ip4/0.0.0.0/tcp/4001/tls/sni/*.libp2p.direct/ws"],
			"AppendAnnounce":["/dns4/a.example/tcp/443/wss"]}}`, identity: true, notes: 1,
			want: "[{network ipfs} {listen /ip4/127.0.0.1/tcp/4002/ws} {announce /dns4/a.example/tcp/443/wss} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"Peering":{"Peers":[{"ID":"A","Addrs":["/a","/b/p2p/A"]},{"ID":"B"}]}}`,
			want: "[{peering /a/p2p/A,/b/p2p/A,/p2p/B} {network ipfs} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"Gateway":{"NoFetch":true,"DeserializedResponses":false}}`,
			want: "[{network ipfs} " + old + " {gateway_mode no-fetch} {gateway_trustless true}]"},
		{config: `{"Bootstrap":["auto","/own"]}`, want: "[{network ipfs} " + old + "]", notes: 1},
		{config: `{"Bootstrap":[],"Gateway":{"NoFetch":true}}`, want: "[" + old + " {gateway_mode no-fetch}]", notes: 1},
		{config: `{"Bootstrap":["auto"],"Routing":{"Type":"none"}}`, want: "[{provide false} " + old + "]", notes: 2},
		{config: `{"Bootstrap":["/own"],"Discovery":{"MDNS":{"Enabled":false}}}`, want: "[{bootstrap /own} {network ipfs} {mdns false} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"Peering":{"Peers":[{"ID":"A","Addrs":["/a"]}]},` + ports + `}`, private: true, identity: true,
			want: "[{peering /a/p2p/A} {bootstrap /a/p2p/A} {network ipfs} {listen /ip4/0.0.0.0/tcp/4001} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"Import":{"CidVersion":1}}`, want: "[{network ipfs} {kubo_api_add cid-version=1}]", notes: 2},
		{config: `{"Import":{"CidVersion":1,"UnixFSRawLeaves":true,"UnixFSChunker":"size-1048576","UnixFSFileMaxLinks":1024,"UnixFSHAMTDirectorySizeEstimation":"block"}}`,
			want: "[{kubo_api_add cid-version=1,raw-leaves=true,chunker=size-1048576,max-file-links=1024,hamt-estimation=block} {profile unixfs-v1-2025}]", notes: 2},
		{config: `{"Bootstrap":["/ip4/192.0.2.1/tcp/4001/ipfs/QmSoLer265NRgSp2LA3dPaeykiS1J6DifTC88f5uVQKNAd"],"Routing":{"Type":"dht"},
			"Reprovider":{"Interval":"12h","Strategy":"all"},"Swarm":{"ConnMgr":{"HighWater":900}}}`, want: "[{network ipfs} {connections_high 900} " + old + "]", notes: 1},
		{config: `{"Bootstrap":["auto"],"Routing":{"Type":"autoclient"},"Addresses":{"NoAnnounce":["/ip4/192.0.2.1/tcp/1"]},
			"Swarm":{"AddrFilters":["/ip4/10.0.0.0/ipcidr/8","/ip6/fc00::/ipcidr/7"]}}`,
			want: "[{addr_filters /ip4/10.0.0.0/ipcidr/8,/ip6/fc00::/ipcidr/7} {no_announce /ip4/192.0.2.1/tcp/1} {dht_server false} {network ipfs} " + old + "]"},
		{config: `{"Bootstrap":["auto"],"AutoConf":{"URL":"https://own.example"}}`, want: "[" + old + "]", notes: 2},
		{config: `{"Bootstrap":["auto"],"Bitswap":{"ServerEnabled":false}}`, want: "[{provide false} {listen /ip4/127.0.0.1/tcp/0} {mdns false} " + old + "]", notes: 2},
	} {
		var config fsrepo.Config
		if err := json.Unmarshal([]byte(c.config), &config); err != nil {
			t.Fatal(err)
		}
		if got := translate(config, c.private, c.identity); fmt.Sprint(got.Settings) != c.want || len(got.Notes) != c.notes+1 {
			t.Errorf("%s gives %v, want %s and %d notes", c.config, got, c.want, c.notes)
		}
	}
}

func TestChoicesAreCarriedOverOrNamed(t *testing.T) {
	for text, want := range map[string]string{
		`"provide":{"enabled":false}`:                                          "{provide false}",
		`"Provider":{"Enabled":false}`:                                         "{provide false}",
		`"Reprovider":{"Interval":"0"}`:                                        "{provide false}",
		`"Provide":{"Strategy":"mfs+unique"}`:                                  "{provide false}",
		`"Provide":{"Strategy":"roots"}`:                                       "not imported: Provide.Strategy",
		`"Addresses":{"Swarm":null}`:                                           "{listen /ip4/127.0.0.1/tcp/0}",
		`"Addresses":{"Swarm":["/ip4/10.0.0.1/tcp/4001"]}`:                     "{listen /ip4/10.0.0.1/tcp/0}",
		`"Addresses":{"Gateway":[]}`:                                           "{gateway off}",
		`"Swarm":{"RelayClient":{"Enabled":false}}`:                            "{nat_traversal false}",
		`"Import":{"UnixFSChunker":"buzhash"}`:                                 "not imported: Import.UnixFSChunker",
		`"API":{"Authorizations":{"a":{"AuthSecret":"hush"}}}`:                 "not imported: API.Authorizations",
		`"Swarm":{"ConnMgr":{"LowWater":20,"HighWater":40}}`:                   "{connections_high 40} {connections_low 20}",
		`"Swarm":{"ConnMgr":{"Type":"none"}}`:                                  "not imported: Swarm.ConnMgr",
		`"Gateway":{"MaxConcurrentRequests":500}`:                              "{gateway_concurrency 500}",
		`"Gateway":{"MaxConcurrentRequests":0}`:                                "not imported: Gateway.MaxConcurrentRequests=0",
		`"Gateway":{"PublicGateways":{"a.b":{"DeserializedResponses":false}}}`: "only trustless responses at a.b;",
		`"Future":{"Key":false}`:                                               "not imported: Future.Key",
	} {
		var config fsrepo.Config
		err := json.Unmarshal([]byte("{"+text+"}"), &config)
		if got := fmt.Sprint(translate(config, false, false)); err != nil || !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s gives %s and the error %v, want %s", text, got, err, want)
		}
	}
}
