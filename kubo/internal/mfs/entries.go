package mfs

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/internal/unixfs/shard"
)

// Kubo's defaults: a folder is sharded when its names and CIDs exceed plainSizeMax bytes.
const (
	plainSizeMax = 256 << 10
	shardFanout  = 256
)

func byName(a, b codec.Link) int { return strings.Compare(a.Name, b.Name) }

func isRemoval(l codec.Link) bool { return !l.Cid.Defined() }

func plainSize(links ...codec.Link) (size int) {
	for _, l := range links {
		size += len(l.Name) + l.Cid.ByteLen()
	}
	return size
}

// merge returns links after changes, in which a link without a CID is a removal. Both are sorted by name.
func merge(links, changes []codec.Link) []codec.Link {
	merged := make([]codec.Link, 0, len(links)+len(changes))
	for _, c := range changes {
		i, _ := slices.BinarySearchFunc(links, c, byName)
		merged, links = append(merged, links[:i]...), links[i:]
		for len(links) > 0 && links[0].Name == c.Name {
			links = links[1:]
		}
		if !isRemoval(c) {
			merged = append(merged, c)
		}
	}
	return append(merged, links...)
}

// find returns the entry of a folder.
func (d *dag) find(ctx context.Context, dir part, name string) (l codec.Link, err error) {
	if dir.Type == codec.TypeDir {
		if i, ok := slices.BinarySearchFunc(dir.Links, codec.Link{Name: name}, byName); ok {
			return dir.Links[i], nil
		}
		return l, fs.ErrNotExist
	}
	for level := 0; err == nil; level++ {
		l = dir.inSlot(dir.slotOf(name, level))
		if l.Name == name {
			return l, nil
		} else if l.Name != "" || !l.Cid.Defined() {
			return l, fs.ErrNotExist
		}
		dir, err = d.loadShard(ctx, dir, l, level+1)
	}
	return l, err
}

// relink is merge for a folder, which it shards or unshards as its size demands.
func (d *dag) relink(ctx context.Context, dir part, changes []codec.Link) (part, error) {
	if len(changes) == 0 {
		return dir, nil
	}
	if dir.Type == codec.TypeDir {
		dir.Links = merge(dir.Links, changes)
		if plainSize(dir.Links...) <= plainSizeMax {
			return dir, nil
		}
		changes, dir.Links = dir.Links, nil
		dir.Type, dir.HashType, dir.Fanout = codec.TypeShard, shard.HashCode, shardFanout
	}
	dir, err := d.relinkShard(ctx, dir, changes, 0)
	if err != nil || !slices.ContainsFunc(changes, isRemoval) {
		return dir, err
	}
	room := plainSizeMax
	links, err := d.flatten(ctx, dir, 0, &room)
	if room >= 0 {
		dir.Node = codec.Node{Type: codec.TypeDir, Links: links, Mode: dir.Mode, ModTime: dir.ModTime}
	}
	return dir, err
}

// flatten returns the entries below a shard, and takes their size from room. It stops when that is negative.
func (d *dag) flatten(ctx context.Context, dir part, level int, room *int) (links []codec.Link, _ error) {
	digits := len(dir.width().Prefix(0))
	for i := 0; i < len(dir.Links) && *room >= 0; i++ {
		l := dir.Links[i]
		l.Name = l.Name[digits:]
		if l.Name != "" {
			links, *room = append(links, l), *room-plainSize(l)
			continue
		}
		below, err := d.loadShard(ctx, dir, l, level+1)
		if err != nil {
			return nil, err
		}
		more, err := d.flatten(ctx, below, level+1, room)
		if err != nil {
			return nil, err
		}
		links = append(links, more...)
	}
	return links, nil
}

// relinkShard is merge for one node of a sharded folder.
func (d *dag) relinkShard(ctx context.Context, dir part, changes []codec.Link, level int) (part, error) {
	if level >= dir.width().Depth() {
		return dir, shard.ErrDepth
	}
	bySlot := make(map[string][]codec.Link)
	for _, c := range changes {
		slot := dir.slotOf(c.Name, level)
		bySlot[slot] = append(bySlot[slot], c)
	}
	digits := len(dir.width().Prefix(0))
	kept := slices.DeleteFunc(slices.Clone(dir.Links), func(l codec.Link) bool { return bySlot[l.Name[:digits]] != nil })
	var changed []codec.Link
	for slot, changes := range bySlot {
		l, err := d.relinkSlot(ctx, dir, dir.inSlot(slot), changes, level)
		if err != nil {
			return dir, err
		}
		l.Name = slot + l.Name
		changed = append(changed, l)
	}
	slices.SortFunc(changed, byName)
	dir.Links = merge(kept, changed)
	slots := make([]int, len(dir.Links))
	for i, l := range dir.Links {
		slot, _ := strconv.ParseUint(l.Name[:digits], 16, 16) // see checkShard
		slots[i] = int(slot)
	}
	dir.Data = dir.width().Field(slots)
	return dir, nil
}

// relinkSlot returns the content of a slot after changes, in the form of inSlot.
func (d *dag) relinkSlot(ctx context.Context, dir part, old codec.Link, changes []codec.Link, level int) (l codec.Link, err error) {
	below := part{codec.Node{Type: codec.TypeShard, HashType: dir.HashType, Fanout: dir.Fanout}, dir.format}
	if old.Cid.Defined() && old.Name == "" {
		below, err = d.loadShard(ctx, dir, old, level+1)
	} else {
		changes = slices.DeleteFunc(merge([]codec.Link{old}, changes), isRemoval)
		if len(changes) == 1 {
			return changes[0], nil
		}
	}
	if err == nil && len(changes) > 0 {
		below, err = d.relinkShard(ctx, below, changes, level+1)
	}
	if err != nil || len(below.Links) == 0 {
		return l, err
	}
	l = below.Links[0]
	l.Name = l.Name[len(dir.width().Prefix(0)):]
	if l.Name != "" && len(below.Links) == 1 {
		return l, nil
	}
	return d.save(below)
}

func (d *dag) loadShard(ctx context.Context, parent part, l codec.Link, level int) (part, error) {
	p, _, err := d.load(ctx, l.Cid)
	if err == nil && (p.Type != codec.TypeShard || p.Fanout != parent.Fanout || level >= p.width().Depth()) {
		err = &codec.FormatError{Cid: l.Cid, What: "not a shard of its folder"}
	}
	return p, err
}

// checkShard checks all that the other methods of a shard rely on.
func (p part) checkShard() error {
	w, err := shard.NewWidth(p.Fanout)
	if err != nil {
		return err
	} else if p.HashType != shard.HashCode {
		return errors.New("unknown hash function of a sharded folder")
	}
	slots, err := w.Slots(p.Data, len(p.Links))
	for i := 0; i < len(slots) && err == nil; i++ {
		_, err = w.Cut(p.Links[i].Name, slots[i])
	}
	return err
}

func (p part) width() shard.Width {
	w, _ := shard.NewWidth(p.Fanout)
	return w
}

// slotOf returns the slot of a name as the prefix of its link.
func (p part) slotOf(name string, level int) string {
	return p.width().Prefix(p.width().Slot(shard.Hash(name), level))
}

// inSlot returns the entry in a slot, a nameless link to the next shard, or the zero Link.
func (p part) inSlot(slot string) (l codec.Link) {
	i, _ := slices.BinarySearchFunc(p.Links, codec.Link{Name: slot}, byName)
	if i < len(p.Links) && strings.HasPrefix(p.Links[i].Name, slot) {
		l = p.Links[i]
		l.Name = l.Name[len(slot):]
	}
	return l
}
