package sim_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func (p pair) docs(of *node.Node) *replica.Replica {
	r, err := of.Docs()
	must.Succeed(p, err)
	return r
}

// write adds pages of 10 kB to the document of a node, and returns the last commit.
func (p pair) write(at *node.Node, pages int) (last commit.ID) {
	d, err := p.docs(at).Open(p.Context(), "notes")
	must.Succeed(p, err)
	noise := rand.NewChaCha8([32]byte{byte(pages)})
	for i := range pages {
		page := make([]byte, 10_000)
		noise.Read(page)
		last, err = d.Update(p.Context(), func(tx *crdt.Tx) error { tx.Set(fmt.Sprint(i), hex.EncodeToString(page)); return nil })
		must.Succeed(p, err)
	}
	return last
}

// invite makes a document at a node, and returns a ticket to write in it.
func (p pair) invite(at *node.Node, pages int) (replica.Ticket, commit.ID) {
	d, err := p.docs(at).CreatePublic(p.Context(), "notes")
	must.Succeed(p, err)
	last := p.write(at, pages)
	ticket, err := d.Share(p.Context(), commit.Write)
	must.Succeed(p, err)
	return ticket, last
}

func TestJoinOutlastsOutage(t *testing.T) {
	for name, away := range outages() {
		inPair(t, name, func(p pair) {
			p.sender.SetLine(fabric.Line{Up: 1e6, Down: 8e6})
			ticket, last := p.invite(p.sender.Node(), 50)
			docs, done := p.docs(p.receiver.Node()), make(chan error, 1)
			go func() {
				d, err := docs.Join(node.WithWait(p.Context(), time.Hour), ticket, "notes")
				if err == nil {
					if has, _ := d.Has(p.Context(), last); !has {
						err = fmt.Errorf("commit %s is missing", last)
					}
				}
				done <- err
			}()
			time.Sleep(2 * time.Second)
			heal := away(p)
			time.Sleep(2 * time.Minute)
			p.sender.SetLine(fabric.Line{Up: 8e6, Down: 8e6})
			heal()
			must.Succeed(p, p.ends(done, resumeTime))
		})
	}
}

func TestSyncOutlastsOutage(t *testing.T) {
	for _, name := range []string{"sender offline", "receiver offline"} {
		for _, length := range []time.Duration{10 * time.Second, 5 * time.Minute} {
			inPair(t, name+"/"+length.String(), func(p pair) {
				ticket, _ := p.invite(p.sender.Node(), 1)
				d, err := p.docs(p.receiver.Node()).Join(p.Context(), ticket, "notes")
				must.Succeed(p, err)
				time.Sleep(10 * time.Second)
				heal := outages()[name](p)
				last := p.write(p.sender.Node(), 2)
				time.Sleep(length)
				heal()
				ctx, cancel := context.WithTimeout(p.Context(), resumeTime)
				defer cancel()
				must.Succeed(p, d.Wait(ctx, last))
			})
		}
	}
}
