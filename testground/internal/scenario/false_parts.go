package scenario

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// This file has the lies of a false provider about parts, slices and tails of leaves.

// breakOffPause lets the victim note the beginning of a frame before its stream breaks.
const breakOffPause = 150 * time.Millisecond

// wanted is a leaf that a victim has asked for, by a Request, a Resume or a Pull.
type wanted struct {
	channel uint32
	number  int
	offset  int // bytes that the victim has at the leaf's beginning
	tail    int // bytes that it has at the end
}

// posesAsReader reports whether the liar opens a channel of its own, which makes its victim fetch in slices.
func (c *falseProvider) posesAsReader() bool {
	return slices.Contains([]string{kindForge, kindGap, kindTease}, c.kind)
}

// spoil sends the wrong half of a leaf and leaves the rest to others, or ends another peer's beginning wrongly.
func (c *falseProvider) spoil(ctx context.Context, v *victim, w wanted) {
	wrong := make([]byte, c.lie.leaves[w.number].Size())
	if w.offset > 0 && w.offset < len(wrong) {
		c.say(ctx, v, frame.Part{Channel: w.channel, Number: w.number, Size: len(wrong), Offset: w.offset, Data: wrong[w.offset:]})
		return
	}

	var b bytes.Buffer
	if frame.NewWriter(&b).Write(frame.Block{Channel: w.channel, Number: w.number, Data: wrong}) != nil {
		return
	}
	c.tasks.Go(func() {
		s := c.stream(ctx, v, frame.Protocol)
		if s == nil {
			return
		}
		for range 2 {
			if _, err := s.Write(b.Next(len(wrong) / 4)); err != nil || !pauseFor(ctx, breakOffPause) {
				break
			}
		}
		s.Reset()
		c.say(ctx, v, frame.Miss{Channel: w.channel, Reason: frame.MissGone, Ranges: []frame.Range{{First: w.number, Count: 1}}})
	})
}

// stub returns the true last byte of a leaf, which continues nothing that the victim has.
func (l *lie) stub(w wanted) frame.Part {
	leaf := l.leaves[w.number].RawData()
	last := len(leaf) - 1
	return frame.Part{Channel: w.channel, Number: w.number, Size: len(leaf), Offset: last, Data: leaf[last:]}
}

// slices returns the true slices that answer a pull, from the victim's tail downwards.
func (l *lie) slices(w wanted) (list []frame.Slice) {
	leaf := l.leaves[w.number].RawData()
	states := tail.StatesOf(leaf)
	for end := len(leaf) - w.tail; end > 0; {
		unit := (end - 1) / frame.SliceUnit
		offset := unit * frame.SliceUnit
		list = append(list, frame.Slice{
			Channel: w.channel, Number: w.number, Size: len(leaf), Offset: offset, More: offset > 0, State: states[unit], Data: leaf[offset:end],
		})
		end = offset
	}
	return list
}

// sendSlices answers with the slices of the liar's kind.
func (c *falseProvider) sendSlices(ctx context.Context, v *victim, w wanted) {
	list := c.lie.slices(w)
	if len(list) == 0 {
		return
	}

	switch c.kind {
	case kindForge:
		c.say(ctx, v, forged(list[0], c.number))
	case kindGap:
		for _, s := range list[1:] {
			s.More = true
			c.say(ctx, v, s)
		}
	case kindTease:
		c.say(ctx, v, list[0])
	}
}

// forged returns a slice with wrong bytes or a wrong state, as a number selects.
func forged(s frame.Slice, variant int) frame.Slice {
	if variant%2 == 0 || s.Offset == 0 { // the state at offset 0 is ignored
		s.Data = make([]byte, len(s.Data))
	} else {
		s.State[0]++
	}
	return s
}

// announceTails claims a tail of each leaf that is as long as the leaf.
func (c *falseProvider) announceTails(ctx context.Context, v *victim, channel uint32) {
	var list []frame.Frame
	for i, leaf := range c.lie.leaves {
		list = append(list, frame.HaveTail{Channel: channel, Number: i, Tail: leaf.Size()})
	}
	c.say(ctx, v, list...)
}
