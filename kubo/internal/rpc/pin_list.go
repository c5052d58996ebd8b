package rpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
)

// pinType is the option type of pin/ls.
type pinType string

const (
	anyPin    pinType = "all"
	recursive pinType = "recursive"
	direct    pinType = "direct"
	indirect  pinType = "indirect"
)

func (t pinType) includes(other pinType) bool { return t == anyPin || t == other }

func typeOf(p node.Pin) pinType {
	if p.Direct {
		return direct
	}
	return recursive
}

type listedPin struct {
	Cid  string
	Name string `json:",omitempty"`
	Type pinType
}

// pinLs lists all pins of the wanted type, or those of its arguments.
func (s *server) pinLs(ctx context.Context, c *call) error {
	wanted := pinType(c.text("type", string(anyPin)))
	if !slices.Contains([]pinType{anyPin, recursive, direct, indirect}, wanted) {
		return fmt.Errorf("invalid type '%.40s', must be one of {direct, indirect, recursive, all}", wanted)
	}

	// found sends each pin at once with the option stream, and otherwise collects them for one object. A pin's name
	// is shown only if the client asks for names or filters by one.
	type entry struct {
		Type pinType
		Name string
	}
	keys, stream := make(map[string]entry), c.bool("stream", false)
	found := func(p listedPin) error {
		if !c.bool("names", false) && c.text("name", "") == "" {
			p.Name = ""
		}
		if stream {
			return c.emit(p)
		}
		keys[p.Cid] = entry{p.Type, p.Name}
		return nil
	}

	list := s.listAllPins
	if len(c.args) > 0 {
		list = s.listNamedPins
	}
	if err := list(ctx, c, wanted, found); err != nil || stream {
		return err
	}
	return c.reply(struct {
		Keys map[string]entry `json:",omitempty"`
	}{keys})
}

// publicPins returns the pins that clients may know of, the recursive ones first.
func (s *server) publicPins(ctx context.Context) (pins []node.Pin, _ error) {
	for p, err := range s.node.Pins(ctx) {
		if err != nil {
			return nil, err
		}
		if !p.Private {
			pins = append(pins, p)
		}
	}
	return pins, nil
}

// listAllPins answers a pin/ls without arguments: it calls found for each public pin that matches the type and the
// name. Indirect pins, the blocks below recursive ones, come last; they have no names, so a name excludes them.
func (s *server) listAllPins(ctx context.Context, c *call, wanted pinType, found func(listedPin) error) error {
	pins, err := s.publicPins(ctx)
	if err != nil {
		return err
	}
	name, listed := c.text("name", ""), cid.NewSet()
	for _, p := range pins {
		listed.Add(p.Cid)
		if wanted.includes(typeOf(p)) && strings.Contains(p.Name, name) {
			if err := found(listedPin{c.spell(p.Cid), p.Name, typeOf(p)}); err != nil {
				return err
			}
		}
	}
	if !wanted.includes(indirect) || name != "" {
		return nil
	}
	return s.eachIndirect(ctx, pins, func(below, _ cid.Cid) error {
		if listed.Has(below) {
			return nil
		}
		return found(listedPin{Cid: c.spell(below), Type: indirect})
	})
}

// eachIndirect visits each block below the recursive pins once, with the first pin that reaches it.
func (s *server) eachIndirect(ctx context.Context, pins []node.Pin, visit func(below, via cid.Cid) error) error {
	g, seen := s.node.Session(node.LocalOnly(ctx)), cid.NewSet()
	for _, p := range pins {
		if p.Direct {
			continue
		}
		err := walk(ctx, g, p.Cid, func(e edge) (block.Block, error) {
			if e.depth > 0 {
				if !seen.Visit(e.Cid) {
					return block.Block{}, nil
				}
				if err := visit(e.Cid, p.Cid); err != nil {
					return block.Block{}, err
				}
			}
			if e.Cid.Type() == cid.Raw {
				return block.Block{}, nil
			}
			b, err := g.Get(ctx, e.Cid)
			if errors.Is(err, node.ErrDenied) { // its pin must be listed, so that it can be removed
				return block.Block{}, nil
			}
			return b, err
		})
		if _, gone := s.findPin(ctx, p.Cid); err != nil && !(errors.Is(err, block.ErrNotFound) && gone == errNotPinned) {
			return err
		}
	}
	return nil
}

// errFoundAll ends a search early.
var errFoundAll = errors.New("all blocks are found")

// listNamedPins fails before its first result if an argument has no pin, so that the error keeps its status.
func (s *server) listNamedPins(ctx context.Context, c *call, wanted pinType, found func(listedPin) error) error {
	cids, err := s.resolveAll(ctx, s.node.Session(ctx), c.args)
	if err != nil {
		return err
	}

	// Look up each argument's own pin. If indirect pins are wanted, an argument without a pin, or with only a direct
	// one that is not wanted, stays open.
	results, open := make(map[cid.Cid]listedPin), cid.NewSet()
	for _, id := range cids {
		switch p, err := s.findPin(ctx, id); {
		case err == nil && wanted.includes(typeOf(p)):
			results[id] = listedPin{c.spell(id), p.Name, typeOf(p)}
		case err != nil && err != errNotPinned:
			return err
		case wanted.includes(indirect) && (err != nil || p.Direct):
			open.Add(id)
		}
	}

	// Search for the open ones below the recursive pins. That may read every pinned DAG, so it ends at the last find.
	if open.Len() > 0 {
		pins, err := s.publicPins(ctx)
		if err == nil {
			err = s.eachIndirect(ctx, pins, func(below, via cid.Cid) error {
				if open.Has(below) {
					results[below] = listedPin{Cid: c.spell(below), Type: "indirect through " + pinType(c.spell(via))}
				}
				open.Remove(below)
				if open.Len() == 0 {
					return errFoundAll
				}
				return nil
			})
		}
		if err != nil && err != errFoundAll {
			return err
		}
	}

	if i := slices.IndexFunc(cids, func(id cid.Cid) bool { return results[id].Cid == "" }); i >= 0 {
		return fmt.Errorf("path '%s' is not pinned", c.args[i]) // ipfs-cluster compares the last words
	}
	for _, id := range cids {
		if err := found(results[id]); err != nil {
			return err
		}
	}
	return nil
}

type badNode struct{ Cid, Err string }

type pinStatus struct {
	Cid      string
	Ok       bool      `json:",omitempty"`
	BadNodes []badNode `json:",omitempty"`
}

// pinVerify reads, and so hashes, every block of the recursive pins.
func (s *server) pinVerify(ctx context.Context, c *call) error {
	verbose, quiet := c.bool("verbose", false), c.bool("quiet", false)
	if verbose && quiet {
		return errors.New("the --verbose and --quiet options can not be used at the same time")
	}

	pins, err := s.publicPins(ctx)
	if err != nil {
		return err
	}

	// The session is local, so a missing block is reported instead of fetched. A bad block does not end the walk.
	g := s.node.Session(node.LocalOnly(ctx))
	for _, p := range slices.DeleteFunc(pins, func(p node.Pin) bool { return p.Direct }) {
		status, seen := pinStatus{Cid: c.spell(p.Cid), Ok: true}, cid.NewSet()
		err := walk(ctx, g, p.Cid, func(e edge) (block.Block, error) {
			if !seen.Visit(e.Cid) {
				return block.Block{}, nil
			}
			b, err := g.Get(ctx, e.Cid)
			status.Ok = status.Ok && err == nil
			if err != nil && !quiet {
				status.BadNodes = append(status.BadNodes, badNode{c.spell(e.Cid), explain(err)})
			}
			return b, ctx.Err()
		})
		if err == nil && (verbose || !status.Ok) {
			err = c.emitNow(status)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
