package replica_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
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

func TestRevocationWaitsForTheWorkOfOnlineReaders(t *testing.T) {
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
			inOffice(t, commit.Write, commit.Read, func(t *testing.T, o *office) {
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

func TestRemovalGoesOnWithoutWorkThatDoesNotArrive(t *testing.T) {
	for name, c := range map[string]struct {
		cem   commit.Role
		limit time.Duration
		fault func(*office)
	}{
		"a reader goes for good": {commit.Read, time.Minute, func(o *office) {
			o.bob.quit()
			time.AfterFunc(5*time.Second, func() { o.cem.quit() })
		}},
		"a reader is silent": {commit.Read, time.Minute, func(o *office) {
			o.bob.quit()
			o.cem.nic.Crash()
		}},
		"a writer is silent": {commit.Write, 11 * time.Second, func(o *office) {
			o.bob.quit()
			o.cem.nic.Crash()
		}},
		"the target sends slowly": {commit.Read, 130 * time.Second, func(o *office) {
			o.cem.quit()
			o.bob.nic.SetLine(fabric.Line{Up: 10_000})
		}},
		"the target goes offline after its report": {commit.Read, 25 * time.Second, func(o *office) {
			o.cem.quit()
			time.AfterFunc(3*time.Second, func() { o.bob.SetOnline(false) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inOffice(t, commit.Write, c.cem, func(t *testing.T, o *office) {
				o.pages(1)
				o.holiday(o.bob, 200_000, "acme/plan")
				c.fault(o)
				o.ann.SetOnline(true)

				began := time.Now()
				_, pending, err := o.ann.acme().Remove(o.ctx, o.bob.Author(), replica.WorkspaceRemoveOptions{})
				if took := time.Since(began); err != nil || len(pending) > 0 || took > c.limit {
					t.Errorf("after %s the removal leaves %q: %v", took, needsOf(pending), err)
				}
				hasRoles(t, o.ann.open("acme/plan"), commit.Owner, commit.None)
			})
		})
	}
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
