package config

import (
	"slices"
	"strings"
	"testing"
)

// unrestricting lists the settings whose defaults let no more peers or clients in than any other value does, and those
// that a restore compares by their files.
const unrestricting = `psk_file denylists
	peering relay relay_rate relay_peer_rate announce connections_high connections_low multipath port_mapping internet
	gateway_fixed_port gateway_hosts gateway_subdomains gateway_sites gateway_trustless_hosts gateway_retrieval_timeout
	gateway_concurrency gateway_routing web web_url web_for web_rate routers http_retrieval provider_subnets api kubo_api
	kubo_api_origins kubo_api_add kubo_api_webrtc metrics limit_up limit_down limit_lan storage_max profile fetch_attachments
	keep_for keep_quota keep_owner_quota log_level log_format traces trace_peers`

func TestEverySettingIsJudged(t *testing.T) {
	c, judged := Default(), strings.Fields(unrestricting)
	for _, r := range c.restrictions(c) {
		if _, err := c.Find(r.key); err != nil || r.stricter {
			t.Errorf("%s: the default restricts: %t, %v", r.key, r.stricter, err)
		}
		judged = append(judged, r.key)
	}
	for _, s := range c.Settings() {
		if !slices.Contains(judged, s.Key) {
			t.Errorf("%s: give it a row in restrictions, or list it as unrestricting", s.Key)
		}
	}
}

func TestStricterThan(t *testing.T) {
	for _, c := range []struct {
		key, value string
		restricts  bool
	}{
		{"network", "firm", true},
		{"network", "ipfs", false},
		{"provide", "no", true},
		{"listen", "/ip4/10.8.0.2/tcp/4101", true},
		{"listen", "/ip4/127.0.0.1/tcp/1,/ip6/::/tcp/4001", false},
		{"addr_filters", "192.168.0.0/16", true},
		{"gateway", "off", true},
		{"gateway", "0.0.0.0:80", false},
		{"gateway_mode", "pinned", true},
		{"kubo_api_auth", "none", false},
		{"kubo_api_auth", "bearer:secret", true},
	} {
		dir := t.TempDir()
		if err := Save(dir, c.key, c.value); err != nil {
			t.Fatal(err)
		}
		saved, err := LoadRestrictions(dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := saved.StricterThan(Default()); (len(got) == 1) != c.restricts || len(saved.StricterThan(saved)) > 0 {
			t.Errorf("%s = %s: got %v", c.key, c.value, got)
		}
	}
}
