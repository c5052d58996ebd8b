package weblink

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/webupload"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
)

// server is a host's side of the leases.
type server struct {
	o         Options
	origin    string
	began     time.Time
	uploads   *webupload.Host
	bandwidth *rate.Limiter // of downloads and uploads together

	mu     sync.RWMutex       // guards the guests' links and leases
	guests map[peer.ID]*guest // fixed
}

// guest is a sender that the operator has listed.
type guest struct {
	proofs  *semaphore.Weighted // see possession.go
	tunnels *semaphore.Weighted // see tunnel.go
	links   map[string]hosted   // by key; nil before the first lease
	until   time.Time           // the end of the lease
}

type hosted struct {
	ticket.Ticket
	quota    *site.Quota
	reporter *reporter
	date     time.Time
}

// Host accepts the links of some senders from now on, and returns their handler, which visitors reach at origin.
func Host(o Options, origin string, senders []peer.ID, bytesPerSec int64) http.Handler {
	s := &server{o: o, origin: origin, began: time.Now(), uploads: webupload.NewHost(), guests: make(map[peer.ID]*guest)}
	s.bandwidth = site.NewBandwidth(bytesPerSec)
	for _, id := range senders {
		s.guests[id] = &guest{proofs: semaphore.NewWeighted(proofsMax), tunnels: semaphore.NewWeighted(tunnelsMax)}
	}
	o.Host.SetStreamHandler(leaseProtocol, func(stream network.Stream) {
		if err := s.answer(stream); err != nil {
			_ = stream.Reset()
		}
	})
	o.Host.SetStreamHandler(tunnelProtocol, s.carry)
	downloads := site.New(site.Options{Find: s.find, Origin: origin, Bandwidth: s.bandwidth, Sent: o.Sent})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, webupload.Prefix) {
			s.uploads.ServeHTTP(w, r)
			return
		}
		downloads.ServeHTTP(w, r)
	})
}

func (s *server) answer(stream network.Stream) error {
	_ = stream.SetDeadline(time.Now().Add(streamTime)) // reads and writes report a lost stream
	var answer leaseAnswer
	if from := stream.Conn().RemotePeer(); s.guests[from] != nil {
		var request leaseRequest
		if err := json.NewDecoder(io.LimitReader(stream, messageSizeMax)).Decode(&request); err != nil {
			return err
		}
		if err := s.lease(from, request); err != nil {
			return err
		}
		answer.Origin = s.origin
	}
	return errors.Join(json.NewEncoder(stream).Encode(answer), stream.Close())
}

// lease replaces the links of a sender.
func (s *server) lease(from peer.ID, request leaseRequest) error {
	if len(request.Tickets) > linksMax {
		return errors.New("too many links")
	}
	links := make(map[string]hosted)
	for _, text := range request.Tickets {
		t, err := ticket.Parse(text)
		if err != nil {
			return err
		}
		// These fields are unsigned. They could make the host dial any address, or join the public network.
		t.Peer, t.Internet = peer.AddrInfo{ID: from}, false
		links[KeyOf(t.Secret, from)] = hosted{t, site.NewQuota(), newReporter(s.o, t), time.Unix(request.Dates[t.Secret.ID()], 0)}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.guests[from]
	for key, old := range g.links {
		if l, stays := links[key]; stays {
			old.date = l.date // an upgraded sender brings it
			links[key] = old
			old.reporter.schedule()
		}
	}
	g.links, g.until = links, time.Now().Add(leaseTime)
	return nil
}

func (s *server) find(key string) (site.Link, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	now, unknown := time.Now(), site.ErrGone
	for _, g := range s.guests {
		switch l, ok := g.links[key]; {
		case g.links == nil && now.Sub(s.began) < leaseTime: // the key may be from before a restart
			unknown = site.ErrAway
		case !ok || l.Expired(now):
		case now.After(g.until):
			return site.Link{}, site.ErrAway
		default:
			open := func(ctx context.Context) (site.Content, error) { return s.open(ctx, l.Ticket) }
			return site.Link{Quota: l.quota, Visits: &l.reporter.visits, Expires: l.Expires, Date: l.date, Live: l.Live, Open: open}, nil
		}
	}
	return site.Link{}, unknown
}

// open receives the ticket at a request, because a node forgets tickets that it does not use.
func (s *server) open(ctx context.Context, t ticket.Ticket) (site.Content, error) {
	if !s.o.Holders.HasReceived(t) && s.o.Holders.Receive(ctx, t) != nil {
		return site.Content{}, site.ErrGone
	}
	c, err := s.o.Open(redial.WithPatience(ctx, redial.Patience{Limit: leaseTime, Resumed: true}), t)
	c.Blocks, c.Remote = confined{c.Blocks, s, t}, true
	c.Files.Lend = nil // it would give blocks that the sender lacks
	c.Thumbnail = func(ctx context.Context, file cid.Cid) ([]byte, error) { return s.askThumbnail(ctx, t, file) }
	return c, err
}
