package namesys

import (
	"cmp"
	"context"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// routerTimeout bounds one search or put. A DHT lookup ends well before, even past dead peers.
	routerTimeout = time.Minute
	// routerGrace is how long the other routers may take to find a later record once one has found any.
	routerGrace = 5 * time.Second
)

func routingKey(id peer.ID) string { return string(ipns.NameFromPeer(id).RoutingKey()) }

// search returns the latest valid record that any router has. The error is the first router's.
func (s *System) search(ctx context.Context, id peer.ID) (Record, error) {
	ctx, cancel := context.WithTimeout(ctx, routerTimeout)
	defer cancel()
	var (
		best  Record
		grace *time.Timer
	)
	err := s.ask(func(router Router) (Record, error) {
		data, err := router.GetValue(ctx, routingKey(id))
		if err != nil {
			return Record{}, err
		}
		r, err := parseRecord(id, data)
		if err != nil || r.expired() {
			return Record{}, ErrNotFound
		}
		return r, nil
	}, func(r Record) {
		if r.follows(best) {
			best = r
		}
		if grace == nil {
			grace = time.AfterFunc(routerGrace, cancel)
		}
	})
	if grace != nil {
		grace.Stop()
	}
	return best, err
}

// put sends a record to every router, and fails if none takes it.
func (s *System) put(ctx context.Context, id peer.ID, r Record) error {
	ctx, cancel := context.WithTimeout(ctx, routerTimeout)
	defer cancel()
	return s.ask(func(router Router) (Record, error) { return r, router.PutValue(ctx, routingKey(id), r.Data) }, func(Record) {})
}

// ask runs f for all routers at once, and passes each success to got, one at a time. It fails if all of them do.
func (s *System) ask(f func(Router) (Record, error), got func(Record)) error {
	type answer struct {
		from   int
		record Record
		err    error
	}
	answers := make(chan answer)
	for i, router := range s.o.Routers {
		go func() {
			r, err := f(router)
			answers <- answer{i, r, err}
		}()
	}
	errs, succeeded := make([]error, len(s.o.Routers)), false
	for range s.o.Routers {
		a := <-answers
		errs[a.from] = a.err
		if a.err == nil {
			succeeded = true
			got(a.record)
		}
	}
	if succeeded {
		return nil
	}
	return cmp.Or(cmp.Or(errs...), s.o.Offline)
}
