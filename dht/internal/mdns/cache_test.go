package mdns

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const (
	service = "_test._udp"
	ttl     = 3200 // seconds
	address = "dnsaddr=/ip4/192.168.7.1/tcp/4001/p2p/12D3KooWP5uFkx4iG5x5sLEGqmbKqraT9it3uGQeEqWGvVQYiZrX"
)

func response(instance, service string, ttl uint32) []byte {
	name := dnsmessage.MustNewName(instance + "." + service + ".local.")
	m := dnsmessage.Message{Header: dnsmessage.Header{Response: true}, Additionals: []dnsmessage.Resource{{
		Header: dnsmessage.ResourceHeader{Name: name, Class: dnsmessage.ClassINET, TTL: ttl},
		Body:   &dnsmessage.TXTResource{TXT: []string{"other=text", address}},
	}}}
	return must.Get(m.Pack())
}

func knownAnswers(t *testing.T, c *cache, now time.Time) []dnsmessage.Resource {
	t.Helper()
	query := c.query(now)
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil || len(m.Questions) != 1 || len(query) > querySizeMax {
		t.Fatalf("a query of %d bytes: %v", len(query), err)
	}
	return m.Answers
}

func TestKnownPeerIsNeitherAskedNorReported(t *testing.T) {
	c, began := newCache(service), time.Now()
	for _, step := range []struct {
		what            string
		second          time.Duration
		known, reported int
		packet          []byte
	}{
		{"another service", 0, 0, 0, response("ann", "_other._udp", ttl)},
		{"the first answer", 0, 0, 1, response("ann", service, ttl)},
		{"its copy", ttl/2 - 1, 1, 0, response("ann", service, ttl)},
		{"an answer after half of the time", ttl / 2, 0, 1, response("ann", service, ttl)},
		{"a goodbye", ttl / 2, 1, 0, response("ann", service, 0)},
		{"an answer after that", ttl / 2, 0, 1, response("ann", service, ttl)},
	} {
		now := began.Add(step.second * time.Second)
		known := knownAnswers(t, c, now)
		if reported := c.take(now, step.packet); len(known) != step.known || len(reported) != step.reported {
			t.Errorf("%s: %d peers were known, and %d are reported", step.what, len(known), len(reported))
		}
		if len(known) > 0 && known[0].Header.TTL < ttl/2 {
			t.Errorf("%s: a known answer with %d s left is repeated", step.what, known[0].Header.TTL)
		}
	}
}

func TestCrowdFitsTheCacheAndTheQuery(t *testing.T) {
	c, now := newCache(service), time.Now()
	for i := range instancesMax + 10 {
		if len(c.take(now, response(fmt.Sprintf("%032d", i), service, ttl))) != 1 {
			t.Fatalf("peer %d is not reported", i)
		}
	}
	if known := knownAnswers(t, c, now); len(c.instances) != instancesMax || len(known) < 20 {
		t.Errorf("%d instances are remembered, and %d listed", len(c.instances), len(known))
	}
}

func FuzzNoPacketSpoilsTheQuery(f *testing.F) {
	f.Add(response("ann", service, ttl))
	f.Fuzz(func(t *testing.T, packet []byte) {
		c, now := newCache(service), time.Now()
		c.take(now, packet)
		knownAnswers(t, c, now)
	})
}
