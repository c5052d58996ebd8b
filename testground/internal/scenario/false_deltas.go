package scenario

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
	"github.com/p2pnode/p2pnode/unixfs"
)

// This file has the liars about differences, and the update that they lie to.

func liesAboutDeltas(kind string) bool { return kind == kindMisdescribe || kind == kindMispatch }

// describe answers a Describe. A false description is that of the next leaf, whose pieces the victim has too.
func (c *falseProvider) describe(ctx context.Context, v *victim, f frame.Describe) {
	number := f.Number
	if c.kind == kindMisdescribe {
		number = (number + 1) % len(c.lie.leaves)
	}
	leaf := c.lie.leaves[number].RawData()

	answer := frame.Pieces{Channel: f.Channel, Number: f.Number, Size: len(leaf), Level: f.Level}
	if len(f.Spans) == 0 || f.Spans[len(f.Spans)-1].End <= len(leaf) {
		answer.Pieces = delta.Describe(leaf, f.Spans, f.Level)
	}
	c.say(ctx, v, answer)
}

// patch answers a Fill with zeros.
func (c *falseProvider) patch(ctx context.Context, v *victim, f frame.Fill) {
	zeros := new(pack.Codec).Compress(nil, make([]byte, frame.SizeOf(f.Spans)))
	c.say(ctx, v, frame.Patch{Channel: f.Channel, Number: f.Number, Data: zeros})
}

// keepOlder has a peer pin a version of the lie's file in which each leaf lacks a few bytes. It returns a function that
// updates that pin, and compares the result with the file.
func keepOlder(ctx context.Context, p *sim.Peer, l *lie, chunk int) (update func(context.Context) error, err error) {
	var file, older []byte
	for _, leaf := range l.leaves {
		data := leaf.RawData()
		file, older = append(file, data...), append(older, slices.Concat(data[:len(data)/2], data[min(len(data), len(data)/2+10):])...)
	}

	n := p.Node()
	old, err := ours{n}.Add(ctx, bytes.NewReader(older), chunk)
	return func(ctx context.Context) error {
		if _, err := n.UpdatePin(ctx, old, unixfs.Path{Root: l.root}, nil); err != nil {
			return err
		}
		return ours{n}.compare(ctx, l.root, file)
	}, err
}

func (o ours) compare(ctx context.Context, root cid.Cid, want []byte) error {
	f, err := o.Open(ctx, root)
	if err != nil {
		return err
	}
	defer f.Close()

	got, err := io.ReadAll(f)
	if err == nil && !bytes.Equal(got, want) {
		return errors.New("the file has wrong bytes")
	}
	return err
}
