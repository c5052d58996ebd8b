package gateway_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/boxo/path"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
)

type resolverFunc func() ([]string, error)

func (f resolverFunc) LookupTXT(context.Context, string) ([]string, error) { return f() }

func TestDNSLinkIsCachedAndOutlastsItsResolver(t *testing.T) {
	d := newDAG(t)
	link := func(text string) []string {
		return []string{"dnslink=/ipfs/" + d.block([]byte(text), cid.Raw).String()}
	}
	down, gone := &net.DNSError{IsTemporary: true}, &net.DNSError{IsNotFound: true}
	steps := []struct {
		after, delay      time.Duration
		txt               []string
		err               error
		status, questions int
		body              string
	}{
		{0, 0, nil, down, 503, 1, "DNS resolver"},
		{time.Second, time.Second, link("one"), nil, 200, 1, "one"},
		{20 * time.Second, 0, link("two"), nil, 200, 0, "one"},
		{10 * time.Second, 0, link("two"), nil, 200, 1, "two"},
		{time.Hour, 0, nil, down, 200, 1, "two"},
		{time.Second, 5 * time.Second, link("three"), nil, 200, 1, "two"},
		{5 * time.Second, 0, nil, down, 200, 0, "three"},
		{24 * time.Hour, 0, nil, down, 503, 1, "DNS resolver"},
		{time.Second, 0, link("four"), nil, 200, 1, "four"},
		{time.Minute, 0, nil, gone, 400, 1, "no DNSLink"},
	}
	blocks := d.memory()
	synctest.Test(t, func(t *testing.T) {
		var at, questions atomic.Int32
		h, err := gateway.New(nil, blocks, gateway.Options{NoFetch: true, Sites: []string{"blog.org"}, DNS: resolverFunc(func() ([]string, error) {
			step := steps[at.Load()]
			questions.Add(1)
			time.Sleep(step.delay)
			return step.txt, step.err
		})})
		if err != nil {
			t.Fatal(err)
		}
		for i, step := range steps {
			time.Sleep(step.after)
			at.Store(int32(i))
			var visits sync.WaitGroup
			for range 5 {
				visits.Go(func() {
					if w := respond(h, loopbackRequest("/", "blog.org")); w.Code != step.status || !strings.Contains(w.Body.String(), step.body) {
						t.Errorf("step %d: %d %s", i, w.Code, w.Body)
					}
				})
			}
			visits.Wait()
			if n := int(questions.Swap(0)); n != step.questions {
				t.Errorf("step %d: %d questions", i, n)
			}
		}
	})
}

func TestAResolversFailureIsTemporaryUnderEveryHost(t *testing.T) {
	down := resolverFunc(func() ([]string, error) { return nil, &net.DNSError{IsTimeout: true} })
	s := newSite(t, always(missing("no peers")), &memory{}, gateway.Options{DNS: down, Sites: []string{"blog.org", "both.org"}, PathHosts: []string{"both.org"}})
	for host, target := range map[string]string{"blog.org": "/", "both.org": "/a", "127.0.0.1": "/ipns/blog.org/", "blog-org.ipns.localhost": "/"} {
		s.get(target, "Host: "+host, browser).want(t, 503, "Retry-After: 1", "Cache-Control: no-store").wantText(t, "temporarily unavailable")
	}
}

func TestBrowsersKeepNoPartOfASiteBeyondItsTTL(t *testing.T) {
	d := newDAG(t)
	page := d.file([]byte("<html>page"), 100, true)
	root := d.directory(map[string]ipld.Node{"a.html": page, "_redirects": d.file([]byte("/old /a.html 301\n/* /a.html 404\n"), 100, true)}).Cid()
	key, name := newName(t)
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{Sites: []string{"*"},
		Names: values{string(name.RoutingKey()): record(t, key, path.FromCid(root), 0)},
		DNS:   zone{"_dnslink.fixed.org.": {"dnslink=/ipfs/" + root.String()}, "_dnslink.live.org.": {"dnslink=/ipns/" + name.String()}}})
	for _, method := range []string{"GET", "HEAD"} {
		s.do(method, "/a.html", "Host: live.org").want(t, 200, "Cache-Control: public, max-age=0")
		s.do(method, "/", "Host: live.org").want(t, 200, "Cache-Control: public, max-age=0")
		s.do(method, "/old", "Host: fixed.org").want(t, 301, "Cache-Control: no-cache")
		s.do(method, "/new", "Host: fixed.org").want(t, 404, "Cache-Control: no-cache")
	}
}
