//go:build campaign

package model

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	leafSize = 1 << 20
	// crowdBits lets the sender take eight seconds for a leaf, so that its readers pass slices on.
	crowdBits = 1e6
)

// disturbCrowd has three devices download a private share. While they hold only slices, the first collects garbage, the
// second loses its line for a while, and the third is killed.
func disturbCrowd(m *member, _ *file) {
	sender := m.newDevice(node.Options{})
	defer sender.stop()
	sender.nic.SetLine(fabric.Line{Up: crowdBits})

	const unusedSeed = 255 // by the files of the library
	content := randomBytes(unusedSeed, 2*leafSize)
	root, err := sender.Add(m.ctx(), bytes.NewReader(content), node.AddOptions{Share: &node.ShareOptions{Name: "clip"}})
	must(err, "share with a crowd")
	text, err := sender.Ticket(m.ctx(), root.Cid)
	must(err, "make a ticket for a crowd")
	m.secrets = append(m.secrets, secret{"the first slice of a private leaf", content[leafSize-32 : leafSize]})

	var readers []*device
	for range 3 {
		reader := m.newDevice(node.Options{Repo: m.newPath("reader")})
		defer reader.stop()
		readers = append(readers, reader)
	}
	collector, traveller, victim := readers[0], readers[1], readers[2]

	ctx, cancel := m.within(patience)
	defer cancel()
	var survivors, killed errgroup.Group
	survivors.Go(collector.reading(ctx, text, content))
	survivors.Go(traveller.reading(ctx, text, content))
	killed.Go(victim.reading(ctx, text, content))
	m.await(operationsSucceed, "a reader that passes slices on", func() bool { return slices.ContainsFunc(readers, passesSlices) })

	_, err = collector.GC(ctx, node.GCOptions{})
	must(err, "collect garbage in a crowd")

	traveller.nic.SetGroup(1)
	m.fabric.SetCut(0, 1, fabric.Drop)
	time.AfterFunc(outage, func() { m.fabric.SetCut(0, 1, fabric.Open) })

	victim.kill()
	if killed.Wait() == nil {
		violate(operationsSucceed, "the share has arrived before its reader was killed")
	}
	victim.start()
	survivors.Go(victim.reading(ctx, text, content))

	require(survivors.Wait(), keptIsReadable, "read in a crowd")
}

// passesSlices reports whether a device has sent content before it has a whole leaf.
func passesSlices(d *device) bool {
	return d.nic.Traffic().BytesOut > leafSize/4 && d.Stats().Store.Bytes < leafSize
}

// reading returns a function that reads a ticket's file with the device's present node, and checks its bytes.
func (d *device) reading(ctx context.Context, ticket string, want []byte) func() error {
	n := d.Node
	return func() error {
		share, err := n.OpenTicket(ctx, ticket)
		if err != nil {
			return err
		}
		f, err := n.OpenFile(ctx, unixfs.Path{Root: share.Cid})
		if err != nil {
			return err
		}
		defer f.Close()

		got, err := io.ReadAll(f)
		if err == nil && !bytes.Equal(got, want) {
			return errors.New("the file has other bytes")
		}
		return err
	}
}
