package portmap

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/huin/goupnp"
	igd "github.com/huin/goupnp/dcps/internetgateway2"
)

// strictGateway has port 4101 taken, grants only permanent mappings, and lists an unused connection after the real one.
func strictGateway(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		fmt.Fprintf(w, `<root xmlns="urn:schemas-upnp-org:device-1-0"><device><serviceList>
			<service><serviceType>%s</serviceType><controlURL>/ip</controlURL></service>
			<service><serviceType>%s</serviceType><controlURL>/unused</controlURL></service>
			</serviceList></device></root>`, igd.URN_WANIPConnection_1, igd.URN_WANPPPConnection_1)
		return
	}
	body, _ := io.ReadAll(r.Body)
	answer := "<Response><NewExternalIPAddress>8.8.4.4</NewExternalIPAddress></Response>"
	fault := func(code int) {
		w.WriteHeader(http.StatusInternalServerError)
		answer = fmt.Sprintf("<s:Fault><detail><UPnPError><errorCode>%d</errorCode></UPnPError></detail></s:Fault>", code)
	}
	switch text := string(body); {
	case r.URL.Path == "/unused":
		answer = "<Response/>"
	case strings.Contains(text, "<NewExternalPort>4101<"):
		fault(conflictInMapping)
	case strings.Contains(text, "<NewLeaseDuration>120<"):
		fault(725)
	}
	fmt.Fprintf(w, `<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>%s</s:Body></s:Envelope>`, answer)
}

func TestUPnP(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(strictGateway))
	defer server.Close()
	at, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	root, err := goupnp.DeviceByURLCtx(t.Context(), at)
	if err != nil {
		t.Fatal(err)
	}
	g, port := upnpOf(t.Context(), root, net.IPv4(192, 168, 1, 2)), Port{"tcp", 4101}
	if ip, err := g.External(t.Context()); err != nil || ip.String() != "8.8.4.4" {
		t.Errorf("external address: %s, %v", ip, err)
	}
	external, err := g.Map(t.Context(), port, port.Number)
	if err != nil || external < dynamicPorts {
		t.Errorf("mapped to %d: %v", external, err)
	}
	if err := g.Unmap(t.Context(), port, external); err != nil {
		t.Error(err)
	}
}
