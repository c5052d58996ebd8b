package gateway_test

import (
	"testing"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestVaryNamesWhatChoseTheAnswer(t *testing.T) {
	d := newDAG(t)
	entries := map[string]ipld.Node{"small": d.file(noise(10), 100, true), "large": d.file(noise(1000), 100, true)}
	dir := "/ipfs/" + d.directory(entries).Cid().String()
	s := newSite(t, nil, d.memory(), gateway.Options{PathHosts: []string{"files.org"}})

	for _, target := range []string{"/", "/ipfs/x", dir, dir + "/", dir + "/small", dir + "/large", dir + "/none", dir + "?format=car"} {
		for header, want := range map[string]string{
			"Accept: text/html":                "Accept",
			"Accept: application/vnd.ipld.raw": "Accept",
			"If-None-Match: *":                 "Accept",
			"Range: bytes=1-2":                 "Accept",
			"X-Forwarded-Host: files.org":      "Accept, X-Forwarded-Host",
			"X-Forwarded-Host: unknown.org":    "Accept, X-Forwarded-Host",
		} {
			for _, method := range []string{"GET", "HEAD"} {
				if got := s.do(method, target, header).Header["Vary"]; len(got) != 1 || got[0] != want {
					t.Fatalf("%s %s with %s: Vary is %q, want %q", method, target, header, got, want)
				}
			}
		}
	}
	s.get(dir, "Host: localhost").want(t, 301, "Vary: Accept, X-Forwarded-Proto", "Access-Control-Allow-Origin: *")
}

func TestOneClientsConditionsSpoilNoCache(t *testing.T) {
	d := newDAG(t)
	dir := "/ipfs/" + d.directory(map[string]ipld.Node{"f": d.file(noise(10), 100, true)}).Cid().String() + "/"
	record := "/ipfs/" + d.cborMap(keyA).String() + "/"
	s := newSite(t, nil, d.memory(), gateway.Options{})
	s.get(dir+"f", `If-Match: "other"`).want(t, 412, "Cache-Control: no-store")
	s.get(dir+"f", "Range: bytes=99-").want(t, 416, "Cache-Control: no-store")

	for _, page := range []string{dir, record} {
		stored := "If-None-Match: " + s.get(page, "Accept: text/html").Header.Get("Etag")
		s.get(page, stored, "Accept: text/html").want(t, 304)
		s.get(page, stored, "Accept: application/vnd.ipld.raw").want(t, 200)
	}
}

func TestFastPathBehindProxies(t *testing.T) {
	d := newDAG(t)
	c := d.block([]byte("text"), cid.Raw).String()
	dir := d.directory(map[string]ipld.Node{"f": d.file([]byte("text"), 100, true)}).Cid().String()
	browser := []string{"Accept: text/html,image/avif,*/*;q=0.8,application/signed-exchange;v=b3;q=0.7", "Cache-Control: no-cache", "X-Forwarded-Proto: https"}

	for host, target := range map[string]string{"files.org": "/ipfs/" + c, dir + ".ipfs.sub.org": "/f"} {
		for _, proxy := range [][]string{
			{"Host: " + host},
			{"Host: " + host, "X-Forwarded-Host: " + host, "X-Forwarded-For: 192.0.2.1", "Via: 1.1 Caddy"},
			{"X-Forwarded-Host: " + host},
		} {
			metrics := prometheus.NewRegistry()
			s := newSite(t, nil, d.memory(), gateway.Options{PathHosts: []string{"files.org"}, Hosts: []string{"sub.org"}, Metrics: metrics})
			headers := append(proxy, browser...)
			quick := s.get(target, headers...).want(t, 200)
			for _, family := range must.Get(metrics.Gather()) {
				if family.GetName() == "ipfs_http_gw_request_types" {
					t.Errorf("%q: boxo has answered", proxy)
				}
			}
			same(t, quick, s.get(target, append(headers, slowly)...))
		}
	}
}
