//go:build campaign

package model

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	tickets "github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// These steps concern tickets, which only the private twin really has.

// withdrawAfterBackup ends the shares that are to be withdrawn, so that only the backup has their tickets.
func (tw *twin) withdrawAfterBackup() {
	if !slices.ContainsFunc(tw.folders, func(f twinFolder) bool { return f.private == "withdrawn share" }) {
		return
	}
	tw.backUp()
	for _, text := range tw.withdrawn {
		if tw.isPrivate {
			_, err := tw.node.Withdraw(tw.ctx(), text)
			must(err, "withdraw a ticket")
		}
	}
	tw.collect()
}

// returnWithTicket has a former holder show the withdrawn tickets to the twin.
func (tw *twin) returnWithTicket() string {
	if len(tw.withdrawn) == 0 {
		return "nobody returns"
	}
	o := tw.optionsAt("20.6.0.1")
	o.Network = "elsewhere"
	former := tw.open(o)
	defer func() { must(former.Close(), "close the former holder") }()
	must(former.Connect(tw.ctx(), tw.node.Addrs()[0]), "connect the former holder")
	tw.settle()

	var got []cid.Cid
	for _, text := range tw.withdrawn {
		t := parseTicket(text)
		t.Network, t.Peer.ID = o.Network, tw.library.ID() // a real issuer would answer at once that it has ended
		_, err := former.OpenTicket(tw.ctx(), t.String())
		must(err, "open a withdrawn ticket")

		ctx, cancel := tw.within(patience)
		if _, err := former.Session(ctx).Get(ctx, t.Root); err == nil {
			got = append(got, t.Root)
		}
		cancel()
	}
	return fmt.Sprint("withdrawn tickets get ", shortCIDs(got...))
}

// finishAmidTickets has the private twin read its unfinished downloads, and open other tickets after their first blocks.
func (tw *twin) finishAmidTickets() string {
	count := pick(tw.rng, []int{0, 0, 0, 0, 300, 300, 300, 3000})
	if tw.isPrivate && len(tw.unfinished) > 0 {
		tw.readAmidTickets(count)
	}
	return fmt.Sprintf("finish the downloads amid %d tickets", count)
}

func (tw *twin) readAmidTickets(count int) {
	ctx, cancel := tw.within(time.Hour)
	defer cancel()
	session := tw.node.Session(ctx)
	for _, t := range tw.unfinished {
		_, err := tw.node.OpenTicket(ctx, t.String())
		must(err, "open a ticket again")
		_, err = session.Get(ctx, t.Root)
		must(err, "read the root of a download")
	}

	tw.openTickets(tw.unfinished[0], count)
	for _, t := range tw.unfinished {
		_, err := unixfs.Fetch(ctx, session, t.Root, unixfs.FetchOptions{})
		must(err, "finish a download")
	}
	tw.unfinished = nil
}

// openTickets opens tickets like a given one, for content that is nowhere.
func (tw *twin) openTickets(like tickets.Ticket, count int) {
	for range count {
		binary.BigEndian.PutUint64(like.Secret[:], uint64(tw.next()))
		like.Root = like.Secret.Key()
		_, err := tw.node.OpenTicket(tw.ctx(), like.String())
		must(err, "open one of many tickets")
	}
}

func parseTicket(text string) tickets.Ticket {
	t, err := tickets.Parse(text)
	must(err, "parse a ticket")
	return t
}

// The issuer remembers a proof for as long as the connection lasts, so it still sends blocks to a receiver that has lost
// the ticket. That must not make them public.
func TestLostTicketPublishesNothing(t *testing.T) {
	testbed.Long(t)
	const moreThanKept = 9000
	synctest.Test(t, func(t *testing.T) {
		tw := newTwin(t, 1)
		defer tw.close()
		f := twinFolder{files: [][]byte{[]byte("scene one"), []byte("scene two")}, profile: build.V1_2025}
		root, text := tw.add(tw.friend, f, node.AddOptions{Share: new(node.ShareOptions)})
		tw.add(tw.library, f, node.AddOptions{})
		_, err := tw.node.OpenTicket(tw.ctx(), text)
		must(err, "open the ticket")
		ctx, cancel := tw.within(patience)
		_, err = tw.node.Session(ctx).Get(ctx, root)
		must(err, "fetch the root")
		cancel()

		for range 2 { // a ticket that was just opened is in use
			synctest.Sleep(patience)
			tw.openTickets(parseTicket(text), moreThanKept/2)
		}
		if err := tw.node.ExportCAR(tw.ctx(), unixfs.Path{Root: root}, io.Discard); !errors.Is(err, block.ErrNotFound) {
			t.Errorf("a download without its ticket: %v", err)
		}
		for _, c := range tw.below(root) {
			_, _ = tw.node.Session(tw.ctx()).Get(tw.ctx(), c) // the issuer may send what the owner names
			tw.settle()
			if _, err := tw.node.Public().Local().Get(tw.ctx(), c); err == nil {
				t.Errorf("%s is public", c)
			}
		}
	})
}
