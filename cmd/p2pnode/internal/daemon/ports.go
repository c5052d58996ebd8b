package daemon

import (
	"net"
	"strconv"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// tcpPort is a port that one of the daemon's settings asks for.
type tcpPort struct {
	setting string
	at      *net.TCPAddr
}

// ownClash returns an error if two of the daemon's settings ask for the same TCP port. It explains an endpoint that did
// not open, which would otherwise be blamed on another program.
func (d *Daemon) ownClash() error {
	ports := d.tcpPorts()
	for i, a := range ports {
		for _, b := range ports[:i] {
			if a.setting != b.setting && overlap(a.at, b.at) {
				return settingError("give each a port of its own", "open the daemon's ports: the settings %s and %s both use TCP port %d", b.setting, a.setting, a.at.Port)
			}
		}
	}
	return nil
}

// tcpPorts returns the TCP addresses that the settings make the daemon listen on, each with its setting's name.
// ownClash looks among them for two that conflict.
func (d *Daemon) tcpPorts() (ports []tcpPort) {
	for _, text := range d.config.Listen {
		if a, err := ma.NewMultiaddr(text); err == nil && maddr.Has(a, ma.P_TCP) {
			ip, _ := manet.ToIP(a) // the node listens there
			port, _ := strconv.Atoi(a[1].Value())
			ports = append(ports, tcpPort{"listen", &net.TCPAddr{IP: ip, Port: port}})
		}
	}

	c := d.config
	gateway := strings.TrimPrefix(d.gatewayURL, "http://")
	if c.GatewayFixedPort {
		gateway = c.Gateway
	}
	for _, s := range [][2]string{{"gateway", gateway}, {"kubo_api", c.KuboAPI}, {"metrics", c.Metrics}, {"web", c.Web}, {"api", c.API}} {
		if at, err := net.ResolveTCPAddr("tcp", s[1]); err == nil { // not if it is off, or a Unix socket
			ports = append(ports, tcpPort{s[0], at})
		}
	}
	return ports
}

func overlap(a, b *net.TCPAddr) bool {
	anywhere := func(ip net.IP) bool { return ip == nil || ip.IsUnspecified() }
	return a.Port != 0 && a.Port == b.Port && (a.IP.Equal(b.IP) || anywhere(a.IP) || anywhere(b.IP))
}
