package namesys

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestResolve(t *testing.T) {
	ctx, n := t.Context(), newNetwork()
	publisher, s := newSystem(n), newSystem(n)
	r := must.Get(publisher.Publish(ctx, one+"/site", PublishOptions{}))
	s.o.LookupTXT = func(_ context.Context, domain string) ([]string, error) {
		txt, found := map[string][]string{
			"_dnslink.example.org.":        {"v=spf1", "dnslink=/ipns/" + r.Name + "/blog"},
			"_dnslink.xn--bcher-kva.test.": {"dnslink=" + two},
			"_dnslink.loop.test.":          {"dnslink=/ipns/loop.test"},
			"_dnslink.twice.test.":         {"dnslink=" + one, "dnslink=" + two},
			"_dnslink.refused.test.":       {"dnslink=/ipns/" + describe("", publisher.o.Self).ID.String() + "/secret"},
		}[domain]
		if !found {
			return nil, &net.DNSError{IsNotFound: true}
		}
		return txt, nil
	}
	errRefused := errors.New("refused")
	s.o.Refuse = func(path string) error { return map[string]error{"/ipns/" + r.Name + "/secret": errRefused}[path] }
	for ref, path := range map[string]string{
		r.Name:                         one + "/site",
		"/ipns/" + r.Name + "/a/b":     one + "/site/a/b",
		"ipns://Example.ORG./a%20b?x":  one + "/site/blog/a b",
		"/ipns/bücher.test/":           two,
		"/ipns/example.org/a/../b.txt": one + "/site/blog/a/../b.txt",
	} {
		if got, err := s.Resolve(ctx, ref, ResolveOptions{}); got != path {
			t.Errorf("%s: got %q, %v, want %s", ref, got, err, path)
		}
	}
	if got, err := s.Resolve(ctx, "example.org", ResolveOptions{Once: true}); got != "/ipns/"+r.Name+"/blog" {
		t.Errorf("once: got %q, %v", got, err)
	}
	for ref, target := range map[string]error{
		"loop.test": ErrNotFound, "twice.test": ErrNotFound, "none.test": ErrNotFound, describe("", newKey()).Name: ErrNotFound,
		"refused.test": errRefused,
		"":             ErrInvalid, "/ipns/": ErrInvalid, one: ErrInvalid, "k51typo": ErrInvalid, "a b.org": ErrInvalid,
		"example.org/..": ErrInvalid, "ipns://a.org/%zz": ErrInvalid, strings.Repeat("a.", 1<<20): ErrInvalid,
	} {
		wantErr(t, ref[:min(len(ref), 60)], second(s.Resolve(ctx, ref, ResolveOptions{})), target)
	}
}

func TestTheCacheEndsWithTheTTLAndNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), newNetwork()
		publisher, s := newSystem(n), newSystem(n)
		o := PublishOptions{TTL: 7 * time.Second}
		first := must.Get(publisher.Publish(ctx, one, o))
		want(t, must.Get(s.Lookup(ctx, first.Name, false)), one, 0)
		must.Get(publisher.Publish(ctx, two, o))
		want(t, must.Get(publisher.Lookup(ctx, first.Name, false)), two, 1)
		want(t, must.Get(s.Lookup(ctx, first.Name, false)), one, 0)
		time.Sleep(o.TTL)
		want(t, must.Get(s.Lookup(ctx, first.Name, false)), two, 1)
		must.Get(publisher.Publish(ctx, three, o))
		want(t, must.Get(s.Lookup(ctx, first.Name, true)), three, 2)
		for key := range n.records {
			n.records[key] = first.Data
		}
		want(t, must.Get(s.Lookup(ctx, first.Name, true)), three, 2)
		wantErr(t, "put an older record", second(s.Put(ctx, first.Name, first.Data)), ErrSequence)
	})
}

// answer is a router that returns the same bytes for every name after a delay.
type answer struct {
	Router
	record []byte
	delay  time.Duration
}

func (a answer) GetValue(ctx context.Context, _ string) ([]byte, error) {
	select {
	case <-time.After(a.delay):
		return a.record, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestTheBestValidAnswerOfAllRoutersCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, publisher := t.Context(), newSystem()
		old, latest := must.Get(publisher.Publish(ctx, one, PublishOptions{})), must.Get(publisher.Publish(ctx, two, PublishOptions{}))
		forged := must.Get(newSystem().Publish(ctx, three, PublishOptions{Sequence: 99}))
		s := newSystem(answer{record: []byte("junk")}, answer{record: forged.Data}, answer{record: old.Data},
			answer{record: latest.Data, delay: time.Second}, answer{delay: time.Hour})
		began := time.Now()
		want(t, must.Get(s.Lookup(ctx, old.Name, false)), two, 1)
		if took := time.Since(began); took != routerGrace {
			t.Errorf("a silent router held the answer up for %s", took)
		}
		wantErr(t, "forged", second(newSystem(answer{record: forged.Data}).Lookup(ctx, old.Name, false)), ErrNotFound)
	})
}

func FuzzParse(f *testing.F) {
	publisher := newSystem()
	r := must.Get(publisher.Publish(f.Context(), one, PublishOptions{}))
	f.Add(r.Data)
	f.Add(must.Get(toPEM(publisher.o.Self)))
	f.Add([]byte("ipns://" + r.Name + "/a"))
	f.Add([]byte("caf\xe9s.example")) // Latin-1
	f.Add([]byte("u.."))
	f.Add([]byte("example.org。"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, got, err := parseNamed(r.Name, data); err == nil && got.Value != one {
			t.Errorf("a record that the key never signed: %+v", got)
		}
		if _, err := ParseKey(data); err != nil && !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
		if p, err := ParsePath(string(data)); err == nil && must.Get(ParsePath(p.String())) != p {
			t.Errorf("%q changes when it is parsed again", p)
		}
	})
}

func TestAnOwnNameFollowsAnotherMachine(t *testing.T) {
	for _, delay := range []time.Duration{0, 2 * checkWait} {
		synctest.Test(t, func(t *testing.T) {
			ctx, n, o := t.Context(), newNetwork(), PublishOptions{TTL: 7 * time.Second}
			server := newSystem(n, answer{Router: n, delay: delay})
			laptop := New(Options{State: newDisk(), Self: server.o.Self, Routers: []Router{n}})
			defer run(t, server)()
			name := must.Get(server.Publish(ctx, one, o)).Name
			must.Get(laptop.Publish(ctx, two, o))
			want(t, must.Get(server.Lookup(ctx, name, false)), one, 0)
			time.Sleep(o.TTL)
			if began := time.Now(); delay > 0 {
				want(t, must.Get(server.Lookup(ctx, name, false)), one, 0)
				want(t, must.Get(server.Lookup(ctx, name, false)), one, 0)
				if took := time.Since(began); took != checkWait {
					t.Errorf("a slow router delayed two lookups by %s", took)
				}
				time.Sleep(delay)
			}
			want(t, must.Get(server.Lookup(ctx, name, false)), two, 1)
			time.Sleep(time.Minute)
			n.setDown(true)
			want(t, must.Get(server.Lookup(ctx, name, false)), two, 1)
			want(t, must.Get(server.Published(ctx))[0], two, 1)
		})
	}
}
