package dht

import (
	"context"
	"errors"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// The sweep renews provider records. It cuts the key space into subtrees of about one region each, and gives each
// subtree a turn once per reprovide interval. At its turn, a subtree's records are provided as they were the first
// time, so neighbours share lookups and every Sybil defence applies.
//
// Turns follow from the wall clock, and the journal has each record's last publication. A restart, a crash or a
// sleeping machine therefore loses no schedule: a record is due if it is older than its subtree's latest turn.

const (
	// sweepPeriod is the time before each round of the sweep. A short-lived process runs none.
	sweepPeriod = time.Minute
	// subtreeBitsMax bounds the number of subtrees, whatever size the network seems to have.
	subtreeBitsMax = 12
	// regionDials is about how many dials the lookups and the records of one region take.
	regionDials = 100
	// A record that is younger than the interval divided by graceDivisor skips its turn, so that an import is not
	// sent twice in a row. By default it is then renewed after 23.4 hours at most, half of its lifetime.
	graceDivisor = 16
)

// sweeper is the state of the sweep. One goroutine owns it.
type sweeper struct {
	dht      *DHT
	core     *core
	interval time.Duration

	joined   time.Time   // older records may have gone to another network
	certs    string      // the hashes in the node's browser addresses
	rotated  time.Time   // older records have other hashes
	served   []time.Time // by subtree: the turn for which all its records were renewed
	caughtUp time.Time   // start of the last round that left no record due

	attacked bool      // whether the last round saw signs of Sybils all over the key space
	alarm    time.Time // when these signs began
}

// sweep renews the journal's published records until ctx ends.
func (d *DHT) sweep(ctx context.Context, c *core) {
	s := sweeper{dht: d, core: c, interval: d.o.reprovideInterval}
	var err error
	s.joined, err = d.journal.joinNetwork(ctx, d.recordSpace(), d.created)
	if err != nil && ctx.Err() == nil {
		d.log.Warn("note the network in the provider journal", "error", err)
	}
	s.noteCerts(ctx, d.created)
	for attempt := 0; backoff.Sleep(ctx, min(sweepPeriod, s.interval)); {
		if c.RoutingTable().Size() == 0 {
			continue
		}
		if s.round(ctx) {
			attempt = 0
			continue
		}
		attempt++
		d.waitRetry(ctx, c, attempt)
	}
}

// round serves the subtrees whose turn has come, and reports whether all succeeded. Their order is random, so that
// some which always fail cannot hold up the rest.
func (s *sweeper) round(ctx context.Context) (complete bool) {
	began := time.Now().Round(0) // the wall clock goes on while the machine sleeps
	s.noteAttack(began)
	s.noteCerts(ctx, began)

	// A new depth means other subtrees, so their served turns are forgotten.
	depth := s.depth()
	if len(s.served) != 1<<depth {
		s.served = make([]time.Time, 1<<depth)
	}

	// The round gives up after failuresMax failures in a row.
	complete = true
	failures := 0
	for _, i := range rand.Perm(len(s.served)) {
		tree := subtree{bits: depth, index: i}
		turn := s.latestTurn(tree, began)
		if turn.Equal(s.served[i]) { // a clock that was set back gives an earlier turn, which counts as new
			continue
		}
		if s.renew(ctx, tree, turn) {
			s.served[i] = turn
			failures = 0
			continue
		}
		complete = false
		failures++
		if failures == failuresMax || ctx.Err() != nil {
			break
		}
	}

	if complete {
		s.caughtUp = began
	}
	return complete
}

// noteAttack has all subtrees read again when an attack begins, but at most once per interval.
func (s *sweeper) noteAttack(now time.Time) {
	attacked := s.dht.suspicion.active()
	if attacked && !s.attacked && now.Sub(s.alarm).Abs() >= s.interval {
		s.alarm = now
		clear(s.served)
	}
	s.attacked = attacked
}

// noteCerts makes all records due when the certificates in the node's addresses have changed, also between two runs.
// A browser cannot connect by a record with an outdated hash.
func (s *sweeper) noteCerts(ctx context.Context, now time.Time) {
	var hashes []string
	for _, c := range slices.Concat(s.dht.host.Network().ListenAddresses()...) {
		if c.Code() == ma.P_CERTHASH {
			hashes = append(hashes, c.Value())
		}
	}
	slices.Sort(hashes)
	certs := strings.Join(slices.Compact(hashes), " ")
	if certs == s.certs {
		return
	}

	rotated, err := s.dht.journal.useCerts(ctx, certs, now)
	if err != nil && ctx.Err() == nil {
		s.dht.log.Warn("note the certificates in the provider journal", "error", err)
	}
	s.certs, s.rotated = certs, rotated
	clear(s.served)
}

// depth returns the length of the subtrees' prefixes. A subtree holds a region, unless that has more records than
// should be in memory at once.
func (s *sweeper) depth() int {
	provided, _ := s.dht.journal.sizes()
	byPeers := region{size: s.dht.networkSize(s.core)}.bits()
	byRecords := bits.Len(uint(provided / scanMax))
	return min(max(byPeers, byRecords), subtreeBitsMax)
}

// latestTurn returns a subtree's last turn up to now. The node's ID shifts all turns, so that the providers of a
// network do not visit the same region together.
func (s *sweeper) latestTurn(tree subtree, now time.Time) time.Time {
	shift := keyspace.Distance(keyspace.Key{}, keyspace.Of([]byte(s.dht.host.ID())))
	offset := time.Duration(math.Mod(shift+tree.start(), 1) * float64(s.interval))
	return now.Add(-offset).Truncate(s.interval).Add(offset)
}

// isDue reports whether a record with the given time of publication must be renewed for a turn.
func (s *sweeper) isDue(published, turn time.Time) bool {
	switch {
	case published.Before(turn.Add(-s.interval / graceDivisor)), published.Before(s.joined), published.Before(s.rotated):
		return true
	case published.After(time.Now()): // the clock was set back, so the record's age is unknown
		return true
	case published.Before(s.alarm):
		// Sybils may have captured this run's lookups before the node noticed them. An earlier run's recent
		// records wait, or each restart during an attack would send them all.
		inThisRun := published.Unix() >= s.dht.created.Unix()
		return inThisRun || s.alarm.Sub(published) > s.interval/2
	}
	return false
}

// renew provides the due records of a subtree, and reports whether all succeeded.
func (s *sweeper) renew(ctx context.Context, tree subtree, turn time.Time) bool {
	d := s.dht

	// A damaged entry is skipped. Any other error may hide due records, and fails the turn.
	var due []multihash.Multihash
	for e, err := range d.journal.providedIn(ctx, tree) {
		if ctx.Err() != nil {
			return false
		}
		if err != nil {
			d.log.Warn("read provider journal", "error", err)
			if !errors.As(err, new(*entryError)) {
				return false
			}
		} else if s.isDue(e.at, turn) {
			due = append(due, e.hash)
		}
	}
	if len(due) == 0 {
		return true
	}

	items := d.sortedItems(ctx, due)
	first := rand.IntN(len(items)) // a worker gives up after a few failures, so each attempt starts elsewhere
	items = slices.Concat(items[first:], items[:first])

	if !s.mayPace() {
		return d.provideAll(ctx, s.core, items) == len(items)
	}
	// Concurrent paced lookups would outlast the addresses that they learn, so there is one worker.
	ctx, cancel := context.WithTimeout(Unhurried(ctx), pacedTimeMax)
	defer cancel()
	return d.provideSorted(ctx, s.core, items) == len(items)
}

// mayPace reports whether dials should wait for their turn. They do behind a router, unless records could expire: a
// paced cycle must fit into half of the interval, and the sweep must not lag by more than that. It may lag after a
// start, a sleep or an outage, or because Sybils stall its lookups.
func (s *sweeper) mayPace() bool {
	provided, _ := s.dht.journal.sizes()
	regions := min(provided, 1+s.dht.networkSize(s.core)/replicas)
	fits := regions <= int(s.interval/2/(regionDials*dialGap))
	onTime := time.Since(s.caughtUp).Abs() < s.interval/2
	return fits && onTime && s.dht.o.BehindRouter()
}
