package portmap

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const wanIP = "<service><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType><controlURL>/ip</controlURL></service>"

func described(head, services string) string {
	return "<root>" + head + "<device><serviceList>" + services + "</serviceList></device></root>"
}

// igd is a UPnP router on loopback.
type igd struct {
	description string          // PORT stands for its port
	refuse      func(entry) int // an error code, or 0
	duplicate   int             // the error code for a renewal
	noLookup    bool
	noDelete    bool

	mu     sync.Mutex
	table  map[string]entry // by external port
	faults []int            // for the next requests to add
	added  int
}

func (g *igd) with(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

func (g *igd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.Method == http.MethodGet {
		_, port, _ := net.SplitHostPort(r.Host)
		_, _ = io.WriteString(w, strings.ReplaceAll(cmp.Or(g.description, described("", wanIP)), "PORT", port))
		return
	}
	var in struct {
		Body struct {
			Entry entry `xml:",any"`
		}
	}
	_ = xml.NewDecoder(r.Body).Decode(&in)
	e, answer, code := in.Body.Entry, []byte("<r/>"), 0
	old, taken := g.table[e.NewExternalPort]
	switch action := r.Header.Get("SOAPAction"); {
	case strings.Contains(action, "#GetExternal"):
		answer = fmt.Appendf(nil, "<r><NewExternalIPAddress> %s\n</NewExternalIPAddress></r>", map[string]string{"/ip": "8.8.4.4", "/tv": "10.0.0.2"}[r.URL.Path])
	case strings.Contains(action, "#GetSpecific") && taken && !g.noLookup:
		answer, _ = xml.Marshal(old)
	case strings.Contains(action, "#Delete") && !g.noDelete:
		delete(g.table, e.NewExternalPort)
	case !strings.Contains(action, "#AddPortMapping"):
		code = 401
	case len(g.faults) > 0:
		code, g.faults = g.faults[0], g.faults[1:]
	case g.refuse != nil && g.refuse(e) != 0:
		code = g.refuse(e)
	case taken && old.NewInternalClient != e.NewInternalClient:
		code = conflictInMapping
	case taken && g.duplicate != 0:
		code = g.duplicate
	default:
		g.table[e.NewExternalPort] = e
		g.added++
	}
	if code != 0 {
		w.WriteHeader(http.StatusInternalServerError)
		answer = fmt.Appendf(nil, "<s:Fault><detail><UPnPError><errorCode>%d</errorCode></UPnPError></detail></s:Fault>", code)
	}
	fmt.Fprintf(w, `<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>%s</s:Body></s:Envelope>`, answer)
}

func (g *igd) start(t *testing.T) device {
	if g.table == nil {
		g.table = make(map[string]entry)
	}
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return device{netip.MustParseAddr("127.0.0.1"), server.URL}
}

var tcp = Port{"tcp", 4101}

// mapAt returns a new session that has mapped the port tcp.
func mapAt(t *testing.T, d device) session {
	t.Helper()
	s := make(session)
	if err := s.search(t.Context(), func(ctx context.Context) iter.Seq[Gateway] { return slices.Values(d.gateways(ctx)) }, []Port{tcp}); err != nil {
		t.Fatal(err)
	}
	return s
}

func forwarding(client, name, seconds string) map[string]entry {
	return map[string]entry{"4101": {"", "4101", "TCP", "4101", client, "1", name, seconds}}
}

// On each router a mapping is made, keeps its port through a renewal and a restart, and is removed.
func TestQuirks(t *testing.T) {
	noLeases := func(code int) func(entry) int {
		return func(e entry) int { return map[string]int{"120": code}[e.NewLeaseDuration] }
	}
	notThatPort := func(code int) func(entry) int {
		return func(e entry) int { return map[string]int{"4101": code}[e.NewExternalPort] }
	}
	other := func(from, to string) string { return strings.Replace(wanIP, from, to, 1) }
	for name, c := range map[string]struct {
		*igd
		moved, permanent bool
		adds, left       int // granted requests up to the renewal; entries at the end
	}{
		"only permanent":        {igd: &igd{refuse: noLeases(725)}, permanent: true, adds: 2},
		"a lease is invalid":    {igd: &igd{refuse: noLeases(402), duplicate: 718}, permanent: true, adds: 1},
		"busy once":             {igd: &igd{faults: []int{501}}, adds: 2},
		"invalid once":          {igd: &igd{faults: []int{402}}, adds: 2},
		"renewal conflicts":     {igd: &igd{duplicate: 718}, adds: 2},
		"and has no lookup":     {igd: &igd{duplicate: 718, noLookup: true}, adds: 2},
		"and has no deletion":   {igd: &igd{duplicate: 718, noDelete: true}, adds: 1, left: 1},
		"renewal fails":         {igd: &igd{duplicate: 501}, adds: 1},
		"left by a kill":        {igd: &igd{duplicate: 718, table: forwarding("127.0.0.1", description, "90")}},
		"left without a lease":  {igd: &igd{duplicate: 718, table: forwarding("127.0.0.1", description, "0")}, adds: 2},
		"forwarded by hand":     {igd: &igd{duplicate: 718, table: forwarding("127.0.0.1", "mine", "0")}, left: 1},
		"taken":                 {igd: &igd{table: forwarding("127.0.0.9", description, "90")}, moved: true, adds: 2, left: 1},
		"taken, with no lookup": {igd: &igd{noLookup: true, table: forwarding("127.0.0.9", "", "0")}, moved: true, adds: 2, left: 1},
		"another mechanism":     {igd: &igd{refuse: notThatPort(729)}, moved: true, adds: 2},
		"a forbidden port":      {igd: &igd{refuse: notThatPort(606)}, moved: true, adds: 2},
		"unused connections":    {igd: &igd{description: described("", other("/ip", "/off")+other("/ip", "/tv")+wanIP)}, adds: 2},
		"DSL Forum":             {igd: &igd{description: described("", other("schemas-upnp-org:service:WANIP", "dslforum-org:service:WANPPP"))}, adds: 2},
		"a stale base":          {igd: &igd{description: described("<URLBase>http://127.0.0.9:PORT</URLBase>", other("/ip", " ip\n"))}, adds: 2},
		"Latin-1 and a bare &":  {igd: &igd{description: `<?xml version="1.0" encoding="ISO-8859-1"?>` + described("<a>\xe9 & b</a>", wanIP)}, adds: 2},
	} {
		t.Run(name, func(t *testing.T) {
			d := c.start(t)
			s := mapAt(t, d)
			port := s[tcp].External
			s.renew(t.Context(), []Port{tcp})
			c.with(func() {
				m, forever := s[tcp], c.table[fmt.Sprint(port)].NewLeaseDuration == "0"
				if m.misses > 0 || m.External != port || (port != tcp.Number) != c.moved || c.added != c.adds ||
					m.permanent != c.permanent || forever != (c.permanent || m.borrowed) {
					t.Errorf("port %d, then %+v after %d grants; the table is %v", port, m, c.added, c.table)
				}
			})
			s.remove(t.Context())
			c.with(func() {
				if len(c.table) != c.left {
					t.Errorf("left %v", c.table)
				}
			})
			if again := mapAt(t, d)[tcp].External; again != port {
				t.Errorf("port %d after a restart, %d before", again, port)
			}
		})
	}
}

func TestFaultsChangeNoMapping(t *testing.T) {
	for _, code := range []int{402, 501, 606, 728} {
		g := &igd{noLookup: true}
		s := mapAt(t, g.start(t))
		g.with(func() { g.faults = []int{code, code} })
		s.renew(t.Context(), []Port{tcp})
		g.with(func() {
			if !s[tcp].works() || g.added != 1 || len(g.table) != 1 {
				t.Errorf("error %d: %+v; the table is %v", code, s[tcp], g.table)
			}
		})
	}
}

// A port that leads to another address is taken back only if that was this machine's.
func TestPortLeadsElsewhere(t *testing.T) {
	for earlier, keeps := range map[string]bool{"127.0.0.9": true, "127.0.0.1": false} {
		d := (&igd{table: forwarding("127.0.0.9", description, "90")}).start(t)
		m, err := d.gateways(t.Context())[0].Map(t.Context(), tcp, Mapping{External: 4101, local: earlier, granted: time.Now()})
		if err != nil || (m.External == 4101) != keeps {
			t.Errorf("earlier at %s: %+v, %v", earlier, m, err)
		}
	}
}

func TestNoProxy(t *testing.T) {
	defer func(before http.RoundTripper) { http.DefaultTransport = before }(http.DefaultTransport)
	http.DefaultTransport = &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return nil, errRefused }}
	mapAt(t, new(igd).start(t))
}

// The router answers one target only, from another port, with a sloppy header and a stale host.
func TestSearch(t *testing.T) {
	loopback := net.IPv4(127, 0, 0, 1)
	listen := func() *net.UDPConn {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: loopback})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	location := strings.Replace(new(igd).start(t).location, "127.0.0.1", "127.0.0.9", 1)
	for target, isRouter := range map[string]bool{"InternetGatewayDevice:1": false, "WANConnectionDevice:2": true, anyDevice: true} {
		in, out := listen(), listen()
		go func() {
			for query := make([]byte, 1024); ; {
				n, from, err := in.ReadFromUDP(query)
				if err != nil {
					return
				}
				if strings.Contains(string(query[:n]), target) {
					_, _ = out.WriteToUDP([]byte("HTTP/1.1 200 OK\nEXT\nLocation:"+location), from)
				}
			}
		}()
		s := search{from: []net.IP{loopback}, group: netip.MustParseAddrPort(in.LocalAddr().String())}
		if isRouter {
			s.router, s.group = s.group, s.router
		}
		found := false
		for s.wait = 10 * time.Millisecond; !found && s.wait < 5*time.Second; s.wait *= 4 { // longer on a busy machine
			s.run(t.Context(), func(Gateway) bool { found = true; return false })
		}
		if !found {
			t.Errorf("%s: no gateway", target)
		}
	}
}

func FuzzDevicesIn(f *testing.F) {
	f.Add("HTTP/1.1 200 OK\r\nLOCATION: http://192.168.1.250:5000/\r\n\r\n")
	f.Add("location:http://198.51.100.1/")
	f.Fuzz(func(t *testing.T, answer string) {
		for _, d := range devicesIn(answer, netip.MustParseAddr("192.168.1.1")) {
			if !d.ip.IsPrivate() {
				t.Errorf("%s would be asked", d.ip)
			}
		}
	})
}
