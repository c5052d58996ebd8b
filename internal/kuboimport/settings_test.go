package kuboimport_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/p2pnode/p2pnode/internal/kuboimport"
	"github.com/p2pnode/p2pnode/internal/kuborepo"
)

func TestTranslate(t *testing.T) {
	const (
		old   = "{profile unixfs-v0-2015}"
		ports = `"Addresses":{"Swarm":["/ip4/0.0.0.0/tcp/4001","/ip4/0.0.0.0/udp/4001/quic-v1","/ip4/0.0.0.0/udp/4001/webrtc-direct"]}`
	)
	for _, c := range []struct {
		config            string
		private, identity bool
		want              string
		notes             int
	}{
		{config: `{"Bootstrap":["auto"],` + ports + `}`, want: "[{network ipfs} " + old + "]"},
		{config: `{"Bootstrap":["auto","/own"]}`, want: "[{network ipfs} " + old + "]", notes: 1},
		{config: `{"Bootstrap":[],"Gateway":{"NoFetch":true}}`, want: "[" + old + " {gateway_mode no-fetch}]", notes: 1},
		{config: `{"Bootstrap":["auto"],"Routing":{"Type":"none"}}`, want: "[" + old + "]", notes: 1},
		{config: `{"Bootstrap":["/own"],"Discovery":{"MDNS":{"Enabled":false}}}`, want: "[{bootstrap /own} {network ipfs} " + old + " {mdns false}]"},
		{config: `{"Bootstrap":["auto"],"Peering":{"Peers":[{"ID":"A","Addrs":["/a"]}]},` + ports + `}`, private: true, identity: true,
			want: "[{bootstrap /a/p2p/A} {network ipfs} " + old + " {listen /ip4/0.0.0.0/tcp/4001}]"},
		{config: `{"Bootstrap":["auto"],"Import":{"CidVersion":1}}`, want: "[{network ipfs}]", notes: 1},
		{config: `{"Import":{"CidVersion":1,"UnixFSRawLeaves":true,"UnixFSChunker":"size-1048576","UnixFSFileMaxLinks":1024}}`,
			want: "[{profile unixfs-v1-2025}]", notes: 1},
	} {
		var config kuborepo.Config
		if err := json.Unmarshal([]byte(c.config), &config); err != nil {
			t.Fatal(err)
		}
		if got := kuboimport.Translate(config, c.private, c.identity); fmt.Sprint(got.Settings) != c.want || len(got.Notes) != c.notes {
			t.Errorf("%s gives %v, want %s and %d notes", c.config, got, c.want, c.notes)
		}
	}
}
