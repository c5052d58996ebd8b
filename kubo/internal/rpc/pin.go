package rpc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// pinProgressPause is the time between two reports of pin/add, as in Kubo.
const pinProgressPause = 500 * time.Millisecond

// errNotPinned has the words that ipfs-cluster compares.
var errNotPinned = errors.New("not pinned or pinned indirectly")

func (s *server) pinCommands() map[string]command {
	const arg, recursive = "ipfs-path", "recursive|r"
	return map[string]command{
		"pin/add":    {run: s.pinAdd, arg: arg, argsMin: 1, argsMax: many, body: bodyArgs, bools: recursive + " progress", texts: "name|n"},
		"pin/rm":     {run: s.pinRm, arg: arg, argsMin: 1, argsMax: many, body: bodyArgs, bools: recursive},
		"pin/update": {run: s.pinUpdate, arg: "to-path", argsMin: 2, argsMax: 2, bools: "unpin"},
		"pin/ls":     {run: s.pinLs, argsMax: many, bools: "stream|s names", texts: "type|t name|n"},
		"pin/verify": {run: s.pinVerify, bools: "verbose quiet|q"},
	}
}

// findPin returns the pin of root, or errNotPinned. A private pin, which a restore makes, does not exist for clients.
func (s *server) findPin(ctx context.Context, root cid.Cid) (node.Pin, error) {
	p, err := adapter.Of(s.node).FindPin(ctx, root)
	if errors.Is(err, node.ErrNotPinned) || p.Private {
		return node.Pin{}, errNotPinned
	}
	return p, err
}

type pinEvent struct {
	Pins     []string `json:",omitempty"`
	Progress int64    `json:",omitempty"` // blocks
	Bytes    int64    `json:",omitempty"`
}

// pinMeter reports the progress of all pins of a call. ipfs-cluster gives up on a count that stops rising.
type pinMeter struct {
	call         *call
	before, last pinEvent // of the earlier pins; of the running one
	sent         time.Time
}

func (m *pinMeter) update(p node.PinProgress) {
	// Blocks may arrive far ahead of the walk, and a pin that had to make room walks again.
	m.last.Progress, m.last.Bytes = max(m.last.Progress, p.Blocks, p.Network.Blocks), max(m.last.Bytes, p.Bytes, p.Network.Bytes)
	if now := time.Now(); !p.Last && now.Sub(m.sent) >= pinProgressPause {
		m.sent = now
		_ = m.call.emitNow(m.total()) // a client that is gone ends the context
	}
}

func (m *pinMeter) total() pinEvent {
	return pinEvent{Progress: m.before.Progress + m.last.Progress, Bytes: m.before.Bytes + m.last.Bytes}
}

// pinAdd pins its arguments one after another, and waits for content that the network lacks so far. After an error
// the earlier pins stay.
func (s *server) pinAdd(ctx context.Context, c *call) error {
	name := c.text("name", "")
	if err := checkPinName(name); err != nil {
		return err
	}

	meter := &pinMeter{call: c, sent: time.Now()}
	var report func(node.PinProgress)
	if c.bool("progress", false) {
		report = meter.update
	}

	roots, err := s.awaitRoots(ctx, c)
	if err != nil {
		return err
	}
	var result pinEvent
	for _, root := range roots {
		err := s.awaitPin(ctx, c, root, func() error {
			if !c.bool("recursive", true) {
				return s.node.PinDirect(ctx, root, name)
			}
			_, err := s.node.Pin(ctx, unixfs.Path{Root: root}, name, report)
			return err
		})
		if errors.Is(err, node.ErrPinnedRecursively) {
			err = fmt.Errorf("pin: %s already pinned recursively", root)
		}
		if err != nil {
			return err
		}
		meter.before, meter.last = meter.total(), pinEvent{}
		result.Pins = append(result.Pins, c.spell(root))
	}

	// With the option progress the answer is a stream: the final count, unless it is 0, and then the pins.
	if report == nil {
		return c.reply(result)
	}
	if meter.before.Progress == 0 {
		return c.emit(result)
	}
	return emitAll(c, []pinEvent{meter.before, result})
}

func (s *server) pinRm(ctx context.Context, c *call) error {
	roots, err := s.resolveAll(ctx, s.node.Session(ctx), c.args)
	if err != nil {
		return err
	}
	var result pinEvent
	for _, root := range roots {
		p, err := s.findPin(ctx, root)
		if err != nil {
			return err
		}
		if !p.Direct && !c.bool("recursive", true) {
			return fmt.Errorf("%s is pinned recursively", root)
		}
		if err := s.node.Unpin(ctx, root); errors.Is(err, node.ErrNotPinned) {
			return errNotPinned // another call was faster
		} else if err != nil {
			return err
		}
		result.Pins = append(result.Pins, c.spell(root))
	}
	return c.reply(result)
}

// pinUpdate answers pin/update. It pins the second path under the name of the first one's recursive pin, and removes
// that pin unless the option unpin is false.
func (s *server) pinUpdate(ctx context.Context, c *call) error {
	roots, err := s.awaitRoots(ctx, c)
	if err != nil {
		return err
	}
	from, to := roots[0], roots[1]
	old, err := s.findPin(ctx, from)
	if errors.Is(err, errNotPinned) || old.Direct {
		return errors.New("'from' cid was not recursively pinned already")
	}
	switch other, otherErr := s.findPin(ctx, to); {
	case err != nil, from == to:
	case otherErr == nil && !other.Direct:
		err = errors.New("'to' cid was already recursively pinned")
	default:
		err = s.awaitPin(ctx, c, to, func() (err error) {
			if c.bool("unpin", true) {
				_, err = s.node.UpdatePin(ctx, from, unixfs.Path{Root: to}, nil)
			} else {
				_, err = s.node.Pin(ctx, unixfs.Path{Root: to}, old.Name, nil)
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	return c.reply(pinEvent{Pins: []string{c.spell(from), c.spell(to)}})
}
