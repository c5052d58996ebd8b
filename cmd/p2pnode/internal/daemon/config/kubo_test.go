package config

import "testing"

func TestKuboListsWebRTC(t *testing.T) {
	const named = "/ip4/127.0.0.1/udp/0/webrtc-direct"
	for _, row := range []struct {
		listen, setting string
		want            bool
	}{{"", "", false}, {"", "true", true}, {named, "", true}, {named, "false", false}} {
		t.Setenv("P2PNODE_LISTEN", row.listen)
		t.Setenv("P2PNODE_KUBO_API_WEBRTC", row.setting)
		if c, err := Load(t.TempDir()); err != nil || c.KuboListsWebRTC() != row.want {
			t.Errorf("%+v does not hold: %v", row, err)
		}
	}
}
