package replica_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/fabric"
)

// pages adds documents to the workspace, and returns their names for open.
func (o *office) pages(count int) (names []string) {
	for i := range count {
		o.ann.add(fmt.Sprint("p", i))
		names = append(names, fmt.Sprint("acme/p", i))
	}
	settle()
	return names
}

// holiday lets a writer put so many bytes into each document while Ann is away. Her line then has 10 kB/s.
func (o *office) holiday(writer *person, size int, docs ...string) {
	o.ann = o.dialling(1, o.ann.quit()) // as a daemon does, she dials a member whose connection is lost
	settle()
	offline(o.ann)
	writer.work(size, docs...)
	o.ann.nic.SetLine(fabric.Line{Down: 80_000})
}

func (p *person) work(size int, docs ...string) {
	for _, name := range docs {
		work := make([]byte, size)
		rand.Read(work)
		edit(p.l.t, p.open(name), set("work", work))
	}
	settle()
}

func (p *person) hasWork(docs ...string) {
	p.l.t.Helper()
	p.nic.SetLine(fabric.Line{})
	settle()
	lost := 0
	for _, name := range docs {
		if view(p.l.t, p.open(name))["work"] == nil {
			lost++
		}
	}
	if lost > 0 {
		p.l.t.Errorf("%d of %d documents have lost their work", lost, len(docs))
	}
}

func TestRevocationWaitsForTheWorkOfOnlineMembers(t *testing.T) {
	dismiss := func(o *office) { o.ann.dismiss(o.bob, &o.key) }
	for name, c := range map[string]struct {
		pages, size int
		revoke      func(*office)
	}{
		"large pages": {12, 200_000, dismiss},
		"many pages":  {70, 2000, dismiss},
		"demotion": {4, 100_000, func(o *office) {
			must.Get(o.ann.acme().Index().SetRole(o.ctx, o.bob.Author(), commit.Read))
		}},
		"demotion by card": {4, 100_000, func(o *office) {
			must.Get(o.ann.acme().Index().InviteCard(o.ctx, o.bob.Card(), commit.Read))
		}},
		"the member restarts": {6, 100_000, func(o *office) {
			time.AfterFunc(8*time.Second, func() { o.cem.quit() })
			back := make(chan struct{})
			time.AfterFunc(20*time.Second, func() {
				defer close(back)
				o.connect(o.person(3, replica.Options{Store: o.cem.store}), o.ann)
			})
			dismiss(o)
			<-back
		}},
		"the member must be dialled": {4, 100_000, func(o *office) {
			o.ann = o.dialling(1, o.ann.quit())
			o.ann.nic.SetLine(fabric.Line{Down: 80_000})
			dismiss(o)
		}},
		"the caller gives up first": {4, 100_000, func(o *office) {
			brief, cancel := context.WithTimeout(o.ctx, 15*time.Second)
			defer cancel()
			refuses(o.t, "remove", failure(o.ann.acme().Index().SetRole(brief, o.bob.Author(), commit.None)), context.DeadlineExceeded)
			dismiss(o)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
				pages := o.pages(c.pages)
				o.holiday(o.bob, c.size, pages...)
				o.bob.quit()
				o.ann.SetOnline(true)
				c.revoke(o)
				o.ann.hasWork(pages...)
				o.ann.hasPending("")
			})
		})
	}
}

func TestRemovalAsksAMemberWhoHasJoinedMeanwhile(t *testing.T) {
	inOffice(t, commit.Write, commit.Manage, func(t *testing.T, o *office) {
		offline(o.ann)
		dan := o.person(4, replica.Options{})
		must.Get(dan.Join(o.ctx, pastedTicket(o.cem.acme().Index().Share(o.ctx, commit.Read)), "acme"))
		o.connect(dan, o.bob, o.ann)
		settle()
		offline(o.cem)
		o.bob.add("notes")
		o.bob.work(200_000, "acme/plan", "acme/notes")
		o.bob.quit()
		dan.nic.SetLine(fabric.Line{Up: 400_000})
		o.cem.SetOnline(true)
		o.ann.SetOnline(true)
		o.ann.dismiss(o.bob, &o.key)
		o.ann.hasWork("acme/plan", "acme/notes")
	})
}

func TestRemovalFromOneDocumentWaitsForItsTarget(t *testing.T) {
	inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
		d := o.ann.found(grantTo(2, commit.Write))
		o.bob.copyOf(d)
		o.holiday(o.bob, 200_000, d.ID().String())
		o.ann.SetOnline(true)
		must.Get(o.ann.has(d).Remove(o.ctx, o.bob.Author(), replica.RemoveOptions{}))
		o.ann.hasWork(d.ID().String())
	})
}

func TestUnlinkingWaitsForWork(t *testing.T) {
	for _, byTablet := range []bool{false, true} {
		inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
			docs := []string{"acme/plan", o.ann.found().ID().String()}
			phone, tablet := o.person(4, replica.Options{}), o.person(5, replica.Options{})
			link(o.lab, o.ann, phone)
			link(o.lab, o.ann, tablet)
			o.connect(phone, tablet)
			settle()
			o.holiday(phone, 200_000, docs...)
			phone.quit()

			if byTablet { // which does not outrank the phone, so Ann's device removes it when it hears of that
				must.Get(tablet.Unlink(o.ctx, phone.Author()))
				o.ann.SetOnline(true)
				settle()
			} else {
				o.ann.SetOnline(true)
				must.Get(o.ann.Unlink(o.ctx, phone.Author()))
			}
			o.ann.hasWork(docs...)
			hasRoles(t, o.ann.open("acme/plan"), commit.Owner, commit.Write, commit.Read, commit.None)
		})
	}
}

func TestRevocationNamesWorkThatDoesNotArrive(t *testing.T) {
	for name, c := range map[string]struct {
		limit time.Duration
		want  string
		fault func(*office)
	}{
		"the member goes for good": {time.Minute, "plan:work ", func(o *office) {
			o.bob.quit()
			time.AfterFunc(5*time.Second, func() { o.cem.quit() })
		}},
		"the member is silent": {time.Minute, "acme:work p0:work plan:work ", func(o *office) {
			o.bob.quit()
			o.cem.nic.Crash()
		}},
		"the target sends slowly": {130 * time.Second, "plan:work ", func(o *office) {
			o.cem.quit()
			o.bob.nic.SetLine(fabric.Line{Up: 10_000})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
				o.pages(1)
				o.holiday(o.bob, 200_000, "acme/plan")
				c.fault(o)
				o.ann.SetOnline(true)
				time.AfterFunc(15*time.Second, func() {
					if done, total := o.ann.CatchUpProgress(); done != 0 || total != 1 {
						t.Errorf("the progress is %d of %d, want 0 of 1", done, total)
					}
				})

				began := time.Now()
				_, pending, err := o.ann.acme().Remove(o.ctx, o.bob.Author(), replica.WorkspaceRemoveOptions{})
				if got, took := needsOf(pending), time.Since(began); err != nil || got != c.want || took > c.limit {
					t.Errorf("after %s the removal leaves %q, want %q: %v", took, got, c.want, err)
				}
				if _, total := o.ann.CatchUpProgress(); total != 0 {
					t.Errorf("%d versions are still awaited", total)
				}
				hasRoles(t, o.ann.open("acme/plan"), commit.Owner, commit.None)
			})
		})
	}
}

func TestUnfetchedWorkReturnsWithTheRole(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		o.holiday(o.bob, 200_000, "acme/plan")
		o.bob.quit()
		time.AfterFunc(5*time.Second, func() { o.cem.quit() })
		o.ann.SetOnline(true)
		index := o.ann.acme().Index()
		_, err := index.SetRole(o.ctx, o.bob.Author(), commit.Read)
		if e, ok := errors.AsType[*replica.UnfetchedError](err); !ok || len(e.Docs) != 1 || e.Docs[0].Name != "plan" {
			t.Fatalf("the demotion does not name the document: %v", err)
		}

		o.connect(o.person(3, replica.Options{Store: o.cem.store}), o.ann)
		settle()
		must.Get(index.SetRole(o.ctx, o.bob.Author(), commit.Write))
		must.Get(o.ann.acme().Settle(o.ctx, replica.SettleOptions{}))
		must.Get(index.SetRole(o.ctx, o.bob.Author(), commit.Read))
		o.ann.hasWork("acme/plan")
	})
}

func TestSlowLineIsNoIdleStream(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		l.connect(ann, bob)
		ann.nic.SetLine(fabric.Line{Down: 2_000_000})
		const size = 24 << 20 // takes several idle timeouts, and exceeds all buffers
		written := make(chan struct{})
		bob.host.SetStreamHandler("/large", func(s network.Stream) {
			defer close(written)
			defer s.Close()
			if _, err := stream.New(l.ctx, s).Write(make([]byte, size)); err != nil {
				t.Errorf("a large write: %v", err)
			}
		})
		bob.host.SetStreamHandler("/queued", func(s network.Stream) {
			<-written
			s.Write([]byte{0})
		})

		large, _, err := stream.Request(l.ctx, ann.host, bob.host.ID(), "/large", nil)
		l.expect("request", err, nil)
		defer large.Release()
		go io.Copy(io.Discard, large)
		_, _, err = stream.Request(l.ctx, ann.host, bob.host.ID(), "/queued", nil)
		l.expect("an answer behind another", err, nil)
	})
}
