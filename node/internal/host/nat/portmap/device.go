package portmap

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/huin/goupnp"
)

const (
	// requestTime bounds one request, so that a device that hangs leaves time for another.
	requestTime = 4 * time.Second
	// responseSizeMax bounds the header and the body of a response, in bytes.
	responseSizeMax = 256 << 10
	// servicesMax is how many WAN connections of one device are tried.
	servicesMax = 16
)

// device is a UPnP device that has answered a search.
type device struct {
	ip       netip.Addr
	location string // the URL of its description
}

// gateways returns the device's WAN connections, or none if it cannot be read. Routers list unused ones too.
func (d device) gateways(ctx context.Context) (list []Gateway) {
	client := http.Client{Transport: d, Timeout: requestTime}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.location, nil)
	if err != nil {
		return nil
	}
	response, err := client.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()

	var root goupnp.RootDevice
	decoder := xml.NewDecoder(response.Body)
	decoder.Strict = false // for a bare & in a name
	if decoder.Decode(&root) != nil {
		return nil
	}

	// Control URLs may be relative: to the base that the description gives, or else to its own address.
	base, err := url.Parse(strings.TrimSpace(root.URLBaseStr))
	if err != nil || base.Host == "" {
		base = request.URL
	}
	root.Device.VisitServices(func(s *goupnp.Service) {
		// The prefix varies: older DSL routers have that of the DSL Forum.
		if len(list) < servicesMax && (strings.Contains(s.ServiceType, ":WANIPConnection:") || strings.Contains(s.ServiceType, ":WANPPPConnection:")) {
			s.ControlURL.Str = strings.TrimSpace(s.ControlURL.Str)
			s.SetURLBase(base)
			g := upnp{client: s.NewSOAPClient(), service: strings.TrimSpace(s.ServiceType), ip: d.ip}
			g.client.HTTPClient = client
			list = append(list, g)
		}
	})
	return list
}

// RoundTrip implements http.RoundTripper. A request goes to the device itself: never to a proxy, nor to another host
// that a description or redirect names. Each has its own connection, as routers drop idle ones without notice.
func (d device) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = "", net.JoinHostPort(d.ip.String(), cmp.Or(r.URL.Port(), "80"))
	response, err := (&http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: responseSizeMax}).RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, responseSizeMax))
	if err != nil && len(body) == 0 { // else the parser decides: the stated length may be wrong
		return nil, err
	}
	// encoding/xml refuses other character sets than UTF-8, and all that is used here is ASCII.
	if _, rest, declared := bytes.Cut(body, []byte("?>")); declared {
		body = rest
	}
	response.Body = io.NopCloser(bytes.NewReader(bytes.ToValidUTF8(body, nil)))
	return response, nil
}
