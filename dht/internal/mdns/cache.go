package mdns

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/net/dns/dnsmessage"
)

const (
	// instancesMax is how many instances are remembered. A further one replaces any of them.
	instancesMax = 1024
	// querySizeMax keeps a query in one packet. The instances that do not fit answer again.
	querySizeMax = 1200
	// recordSize is the bytes of a known answer besides the instance's own label.
	recordSize = 15
)

// A cache holds the instances of a service that have answered. It is safe for concurrent use.
type cache struct {
	service string // with its domain

	mu        sync.Mutex
	instances map[string]answer // by name
}

// An answer is the time of an instance's record, and how long it holds.
type answer struct {
	heard time.Time
	ttl   time.Duration
}

// isFresh reports whether a query may list the answer. An instance repeats one that has passed half of its time.
func (a answer) isFresh(now time.Time) bool { return now.Sub(a.heard) < a.ttl/2 }

func newCache(service string) *cache {
	return &cache{service: service + "." + domain + ".", instances: make(map[string]answer)}
}

// query returns the packet that asks for all instances but the known ones.
func (c *cache) query(now time.Time) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.instances, func(_ string, a answer) bool { return !a.isFresh(now) })

	service := dnsmessage.MustNewName(c.service)
	m := dnsmessage.Message{Questions: []dnsmessage.Question{{Name: service, Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}}}
	room := querySizeMax - len(c.service) - 2*recordSize
	for name, a := range c.instances {
		room -= recordSize + len(name) - len(c.service)
		if room < 0 {
			break
		}
		left := a.ttl - now.Sub(a.heard)
		m.Answers = append(m.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: service, Class: dnsmessage.ClassINET, TTL: uint32(left / time.Second)},
			Body:   &dnsmessage.PTRResource{PTR: dnsmessage.MustNewName(name)},
		})
	}
	packet, _ := m.Pack() // the instances' names come from packets, and the service's is checked
	return packet
}

// take reads a packet, and returns the peers of the instances that were not known.
func (c *cache) take(now time.Time, packet []byte) (peers []peer.AddrInfo) {
	var m dnsmessage.Message
	if m.Unpack(packet) != nil || !m.Response {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range append(m.Answers, m.Additionals...) {
		name := r.Header.Name.String()
		text, isText := r.Body.(*dnsmessage.TXTResource)
		switch {
		case !isText || !strings.HasSuffix(name, "."+c.service):
		case r.Header.TTL == 0: // it says goodbye
			delete(c.instances, name)
		case !c.instances[name].isFresh(now):
			c.add(name, answer{now, time.Duration(r.Header.TTL) * time.Second})
			peers = append(peers, peersOf(text.TXT)...)
		}
	}
	return peers
}

func (c *cache) add(name string, a answer) {
	for other := range c.instances {
		if len(c.instances) < instancesMax {
			break
		}
		delete(c.instances, other)
	}
	c.instances[name] = a
}

// peersOf returns the peers in the strings of a TXT record.
func peersOf(texts []string) []peer.AddrInfo {
	var addrs []ma.Multiaddr
	for _, text := range texts {
		text, isAddr := strings.CutPrefix(text, addrPrefix)
		if a, err := ma.NewMultiaddr(text); isAddr && err == nil {
			addrs = append(addrs, a)
		}
	}
	peers, _ := peer.AddrInfosFromP2pAddrs(addrs...) // none if an address names no peer
	return peers
}
