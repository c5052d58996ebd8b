package ticket

import (
	"fmt"
	"net"
	"testing"
)

func TestPhoneGetsTheNearestAddress(t *testing.T) {
	on := func(name, cidr string, flags net.Flags) localAddr {
		ip, subnet, _ := net.ParseCIDR(cidr)
		return localAddr{net.Interface{Name: name, Flags: flags, HardwareAddr: make([]byte, 6)}, net.IPNet{IP: ip, Mask: subnet.Mask}}
	}
	const up = net.FlagUp | net.FlagRunning
	for _, c := range []struct {
		other     localAddr
		isDefault bool
		want      string
	}{
		{on("eth0", "10.0.0.2/24", up), true, "[10.0.0.2 192.168.1.20]"},
		{on("eth0", "10.0.0.2/24", net.FlagUp), true, "[192.168.1.20 10.0.0.2]"},
		{on("office", "10.0.0.2/32", up), true, "[192.168.1.20 10.0.0.2]"},
		{on("office", "10.0.0.2/24", up|net.FlagPointToPoint), true, "[192.168.1.20 10.0.0.2]"},
		{on("tap0", "10.0.0.2/24", up), true, "[192.168.1.20 10.0.0.2]"},
		{on("docker0", "172.17.0.1/16", up), false, "[192.168.1.20 172.17.0.1]"},
		{on("eth0", "fd00::2/64", up), true, "[192.168.1.20 fd00::2]"},
		{on("eth0", "fe80::2/64", up), false, "[192.168.1.20]"},
		{on("eth0", "20.0.0.2/24", up), true, "[192.168.1.20]"},
		{on("eth0", "10.0.0.2/24", 0), false, "[192.168.1.20]"},
		{on("lo", "127.0.0.1/8", up), false, "[192.168.1.20]"},
	} {
		var defaults []net.IP
		if c.isDefault {
			defaults = append(defaults, c.other.IP)
		}
		if got := fmt.Sprint(sortLocal([]localAddr{c.other, on("wlan0", "192.168.1.20/24", up)}, defaults)); got != c.want {
			t.Errorf("with %s at %s: %s, want %s", c.other.Name, c.other.IP, got, c.want)
		}
	}
}
