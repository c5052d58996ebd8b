package replica_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// occupy takes all the request slots that a server has for a client, for some virtual time.
func (l *lab) occupy(server, client *person, span time.Duration) {
	l.t.Helper()
	l.connect(server, client)
	for range replica.ServesPeerMax {
		s, err := client.host.NewStream(l.ctx, server.host.ID(), wire.Protocol)
		if err == nil {
			_, err = s.Write([]byte{byte(wire.Pull)})
		}
		if err != nil {
			l.t.Fatal(err)
		}
		time.AfterFunc(span, func() { s.Reset() })
	}
	time.Sleep(4 * oneWay)
}

func TestJoinWaitsForBusyIssuer(t *testing.T) {
	for _, role := range []commit.Role{commit.Read, commit.Write} {
		inLab(t, func(l *lab) {
			a, b := l.person(1, replica.Options{Interval: time.Hour}), l.person(2, replica.Options{Interval: time.Hour})
			ticket := share(t, l, a.create("notes"), role)
			l.occupy(a, b, 10*time.Second)

			short, cancel := context.WithTimeout(l.ctx, 3*time.Second)
			defer cancel()
			began := time.Now()
			_, err := b.Join(short, ticket, "notes")
			var status *replica.StatusError
			if !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, &status) || status.Status != wire.Busy {
				t.Errorf("role %d, until the deadline: %v", role, err)
			}
			if took := time.Since(began); took > 4*time.Second || left(t, b.store) > 0 {
				t.Errorf("role %d: took %v, and left %d keys", role, took, left(t, b.store))
			}

			d, err := b.Join(l.ctx, ticket, "notes")
			if err != nil {
				t.Fatalf("role %d: %v", role, err)
			}
			if got, err := d.Role(l.ctx, authorOf(2)); err != nil || role == commit.Write && got != role {
				t.Errorf("role %d: got %d, %v", role, got, err)
			}
		})
	}
}

// A pull in the background that finds the peer busy does not wait for the next interval.
func TestPullRetriesBusyPeer(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{Interval: time.Hour}), l.person(2, replica.Options{Interval: time.Hour})
		d := a.create("notes")
		l.occupy(a, b, 10*time.Second)
		ctx, cancel := context.WithTimeout(l.ctx, time.Minute)
		defer cancel()
		if _, err := b.Open(ctx, d.ID().String()); err != nil {
			t.Error(err)
		}
	})
}

// libp2p resets a stream that is over its limits before the protocol sees it.
func TestJoinRetriesAtResourceLimit(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		d := a.create("notes")
		blocks, heads := genesis(t, l, a, d)
		serve := answer(t, []byte{byte(wire.OK)}, bundle(t, heads, blocks...))
		issuer := l.host(3)
		var requests atomic.Int32
		issuer.SetStreamHandler(wire.Protocol, func(s network.Stream) {
			if requests.Add(1) <= 3 {
				s.ResetWithError(network.StreamResourceLimitExceeded)
				return
			}
			serve(s)
		})
		ticket := replica.Ticket{Doc: d.ID(), Peer: peer.AddrInfo{ID: issuer.ID(), Addrs: issuer.Addrs()}}
		if _, err := b.Join(l.ctx, ticket, ""); err != nil {
			t.Error(err)
		}
	})
}

// An issuer that accepts connections but serves no documents is as good as away.
func TestJoinFallsBackOnMembers(t *testing.T) {
	inLab(t, func(l *lab) {
		a, member, b := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		ticket := share(t, l, a.create("notes"), commit.Read)
		if _, err := member.Join(l.ctx, ticket, ""); err != nil {
			t.Fatal(err)
		}
		a.stop()
		l.connect(member, b)
		if _, err := b.Join(l.ctx, ticket, ""); err != nil {
			t.Error(err)
		}
	})
}

// Joins and Opens of one document at the same time all return it.
func TestJoinConcurrently(t *testing.T) {
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{})
		b := l.person(2, replica.Options{Store: &sluggish{Batching: memory()}})
		ticket := share(t, l, a.create("notes"), commit.Write)
		l.connect(a, b)
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				if _, err := b.Join(l.ctx, ticket, ""); err != nil {
					t.Error("join:", err)
				}
			})
			all.Go(func() {
				if _, err := b.Open(l.ctx, ticket.Doc.String()); err != nil {
					t.Error("open:", err)
				}
			})
		}
		all.Wait()
	})
}
