package gateway_test

import (
	"net/http"
	"testing"

	ipld "github.com/ipfs/go-ipld-format"
	"golang.org/x/text/encoding/unicode"

	"github.com/p2pnode/p2pnode/gateway"
)

func TestRedirectsAsEditorsSaveThem(t *testing.T) {
	const rules = "/rules /_redirects 200\r\n/* /new 302\r\n"
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(rules)
	for _, text := range []string{"\ufeff" + rules, wide} {
		d := newDAG(t)
		dir := d.directory(map[string]ipld.Node{"_redirects": d.file([]byte(text), 10, true)})
		s, host := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{}), "Host: "+dir.Cid().String()+".ipfs.localhost"
		s.get("/old", host).want(t, 302, "Location: /new")
		s.get("/old/_redirects", host, `If-None-Match: "x"`).want(t, 302)
		s.do(http.MethodHead, "/old", host).want(t, 302)
		s.get("/_redirects", host).want(t, 200).wantBody(t, []byte(text))
		s.get("/rules", host).want(t, 200).wantBody(t, []byte(text))
	}
}
