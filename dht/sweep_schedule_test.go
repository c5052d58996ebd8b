package dht_test

import (
	"encoding/binary"
	"flag"
	"fmt"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var sweepKeys = flag.Int("sweep.keys", 20, "CIDs in the journal of TestSweepRenewsUnknownAges")

const (
	// sweepInterval is the default, and renewalMax adds the grace of a new record and the time of a round.
	sweepInterval = 22 * time.Hour
	renewalMax    = 24 * time.Hour
)

// sweepLab is a provider among servers, which note when a record reaches the one nearest to its key.
type sweepLab struct {
	*lab
	*labNode
	key     crypto.PrivKey
	options dht.Options
	cids    []cid.Cid

	mu       sync.Mutex // guards the following
	arrivals map[string][]time.Time
	refuses  func(keyspace.Key) bool // servers reset the stream at such a record
}

func inSweepLab(t *testing.T, servers, cids int, f func(*testing.T, *sweepLab)) {
	cryptotest.SetGlobalRandom(t, 1)
	inLab(t, func(t *testing.T, l *lab) {
		s := &sweepLab{lab: l, key: l.keys(1, keyspace.Key{}, 0)[0], arrivals: make(map[string][]time.Time)}
		nearest := make(map[string]peer.ID)
		all := l.standInsWith(l.evenKeys(servers), func(stream network.Stream, m *pb.Message) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.refuses != nil && s.refuses(keyspace.Of(m.Key)) {
				stream.Reset()
			} else if nearest[string(m.Key)] == stream.Conn().LocalPeer() {
				s.arrivals[string(m.Key)] = append(s.arrivals[string(m.Key)], time.Now())
			}
		})
		var keys []keyspace.Key
		for _, server := range all {
			keys = append(keys, keyspace.Of([]byte(server.ID())))
		}
		whole := keyspace.NewRegion(keyspace.Key{}, keys, servers)
		for i := range cids {
			c := cidOf(t, fmt.Sprint(i))
			s.cids = append(s.cids, c)
			nearest[string(c.Hash())] = all[whole.Nearest(keyspace.Of(c.Hash()))[0]].ID()
		}
		s.options = dht.Options{Store: newStore(), Bootstrap: []peer.AddrInfo{all[0].info()}}
		f(t, s)
	})
}

// restart stops the provider if it runs, and starts it after a pause.
func (s *sweepLab) restart(pause time.Duration) {
	if s.labNode != nil {
		s.stop()
	}
	time.Sleep(pause)
	s.labNode = s.start(s.key, s.options)
}

func (s *sweepLab) provide() {
	if err := s.Provide(s.t.Context(), s.cids...); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(5 * time.Minute)
}

func (s *sweepLab) refuse(which func(keyspace.Key) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuses = which
}

// wantFresh checks that the records have arrived within the given time.
func (s *sweepLab) wantFresh(cids []cid.Cid, age time.Duration) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range cids {
		times := s.arrivals[string(c.Hash())]
		if len(times) == 0 || time.Since(times[len(times)-1]) > age {
			s.t.Fatalf("at %v, the record of %s is older than %v: it arrived at %v", time.Now(), c, age, times)
		}
	}
}

// Records are renewed in time and spread over the day, and restarts neither delay nor repeat that.
func TestSweep(t *testing.T) {
	testbed.Long(t)
	inSweepLab(t, 60, 500, func(t *testing.T, s *sweepLab) {
		s.restart(0)
		s.provide()
		renewed := 0
		for hour := 1; hour <= 44; hour++ {
			before := s.Stats().ProvidesDone
			time.Sleep(time.Hour)
			s.wantFresh(s.cids, renewalMax)
			stats := s.Stats()
			count := int(stats.ProvidesDone - before)
			if stats.Provided != len(s.cids) || stats.Pending != 0 || count > len(s.cids)*2/3 {
				t.Errorf("hour %d: %d renewals; %+v", hour, count, stats)
			}
			renewed += count
			if hour%7 == 0 {
				s.restart(0)
			}
		}
		t.Logf("%d renewals of %d records in two intervals", renewed, len(s.cids))
		if renewed > len(s.cids)*5/2 {
			t.Error("records were renewed too often")
		}
		s.restart(3 * sweepInterval)
		time.Sleep(5 * time.Minute)
		s.wantFresh(s.cids, 5*time.Minute)
	})
}

// A record whose age in this network is unknown is renewed right after the start, also behind a router.
func TestSweepRenewsUnknownAges(t *testing.T) {
	for name, tt := range map[string]struct {
		network string // of the last run, or "" for release 0.3.0
		age     time.Duration
	}{
		"0.3.0 stored only the first provide": {"", 90 * 24 * time.Hour},
		"0.3.0 stored no network":             {"", time.Minute},
		"another network":                     {"other", time.Minute},
		"the clock was set back":              {"p2pnode", -100 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			inSweepLab(t, 30, *sweepKeys, func(t *testing.T, s *sweepLab) {
				if tt.network != "" {
					last := s.start(nil, dht.Options{Store: s.options.Store, Network: tt.network})
					time.Sleep(2 * time.Minute)
					last.stop()
				}
				for _, c := range s.cids { // in the layout of 0.3.0
					k := fmt.Sprintf("%x", keyspace.Of(c.Hash()))
					key := dsKey(fmt.Sprintf("/journal/done/%c/%c/%c/%c/%s", k[0], k[1], k[2], k[3], k[4:]))
					header := append(binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(-tt.age).Unix())), 20)
					if err := s.options.Store.Put(t.Context(), key, append(header, c.Hash()...)); err != nil {
						t.Fatal(err)
					}
				}
				s.options.BehindRouter = func() bool { return true }
				s.restart(0)
				time.Sleep(time.Second)
				s.restart(0) // before the first round
				time.Sleep(110 * time.Second)
				s.wantFresh(s.cids, time.Minute)
				s.restart(0)
				time.Sleep(5 * time.Minute)
				if n := s.Stats().ProvidesDone; n != 0 {
					t.Errorf("the next start has sent %d records again", n)
				}
			})
		})
	}
}

// A part of the key space that refuses records holds up no other, and is retried before its next turn. Its records
// do not count as pending, and a removed one stays removed.
func TestSweepRetries(t *testing.T) {
	inSweepLab(t, 60, 100, func(t *testing.T, s *sweepLab) {
		s.restart(0)
		s.provide()
		s.refuse(func(k keyspace.Key) bool { return k[0] < 0x80 })
		var accepted, refused []cid.Cid
		for _, c := range s.cids {
			if s.refuses(keyspace.Of(c.Hash())) {
				refused = append(refused, c)
			} else {
				accepted = append(accepted, c)
			}
		}
		s.restart(renewalMax)
		time.Sleep(20 * time.Minute)
		s.wantFresh(accepted, 20*time.Minute)
		if stats := s.Stats(); stats.Pending != 0 || stats.ProvidesFailed == 0 {
			t.Errorf("while renewals fail: %+v", stats)
		}
		if err := s.Unprovide(t.Context(), refused[0]); err != nil {
			t.Fatal(err)
		}
		s.refuse(nil)
		time.Sleep(20 * time.Minute)
		s.wantFresh(refused[1:], 20*time.Minute)
		if n := s.Stats().Provided; n != len(s.cids)-1 {
			t.Errorf("%d of %d CIDs are provided after one was removed", n, len(s.cids))
		}
	})
}

// Behind a router, records all over the key space are renewed in time with paced dials alone.
func TestSweepAtHome(t *testing.T) {
	testbed.Long(t)
	inSweepLab(t, 120, 300, func(t *testing.T, s *sweepLab) {
		var r *router
		s.labNode, r = s.homeWith(t.Context(), s.options)
		s.provide()
		r.idle()
		time.Sleep(renewalMax)
		s.wantFresh(s.cids, renewalMax)
		r.check(t)
	})
}
