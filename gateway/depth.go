package gateway

import (
	"errors"

	"github.com/ipfs/go-cid"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/nodecache"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// boxo reads a file of any depth, and keeps in memory all nodes above the one that it reads. A request therefore tracks
// the depth of every node, and fails at limits that no honest content reaches.
const (
	// fileDepthMax is how many levels of nodes a file may have.
	fileDepthMax = 64
	// dirDepthMax is how deep directories, or the shards of one, may nest.
	dirDepthMax = 1024
	// nodesSizeMax limits the bytes of the nodes above one leaf of a file. Files of terabytes have some 200 KiB.
	nodesSizeMax = 8 << 20
	// shardPrefixMax is the longest name, in bytes, of a link from one shard of a directory to another.
	shardPrefixMax = 3
)

// errTooDeep means content that is nested deeper than any honest content.
var errTooDeep = errors.New("the content exceeds this gateway's nesting limit")

// level is the depth of a node, either within a file or in directories.
type level struct{ file, dirs int }

// descent tracks the depth of a request in a DAG, which is read depth first.
type descent struct {
	ahead map[cid.Cid]level // the unread children of the nodes read so far
	sizes []int             // of the file nodes that were read last, by level
	file  cid.Cid           // root of the first file read that has several blocks
}

// enter checks a block that was read against the limits, and records the depth of its children. tree means that the
// request descends into the entries of directories, and does not only list them.
func (d *descent) enter(b block.Block, nodes *nodecache.Cache, tree bool) error {
	c := b.Cid()
	if c.Type() != cid.DagProtobuf {
		return nil
	}
	n, err := nodes.Decode(b)
	if err != nil {
		n = outlineOf(b.RawData())
	}

	// A node that is not in ahead, such as the root, has depth 0.
	at := d.ahead[c]
	delete(d.ahead, c)
	if len(n.Links) == 0 {
		return nil
	}

	below := level{file: at.file + 1}
	if n.Type == codec.TypeDir || n.Type == codec.TypeShard {
		below = level{dirs: at.dirs + 1}
	}
	if below.file > fileDepthMax || below.dirs > dirDepthMax {
		return errTooDeep
	}
	if below.file > 0 && !d.fits(at.file, b.Size()) {
		return errTooLarge
	}

	// fetch.stream announces this file to the source.
	if n.Type == codec.TypeFile && !d.file.Defined() {
		d.file = c
	}

	// Only dag-pb children can lead deeper, and a listing descends only into shards. A node with several parents gets
	// the greatest of its depths.
	if n.Type == codec.TypeDir && !tree {
		return nil
	}
	if d.ahead == nil {
		d.ahead = make(map[cid.Cid]level)
	}
	for _, l := range n.Links {
		if n.Type == codec.TypeShard && !tree && len(l.Name) > shardPrefixMax {
			continue
		}
		if l.Cid.Defined() && l.Cid.Type() == cid.DagProtobuf {
			was := d.ahead[l.Cid]
			d.ahead[l.Cid] = level{file: max(was.file, below.file), dirs: max(was.dirs, below.dirs)}
		}
	}
	return nil
}

// fits records the size of the file node at a depth, and reports whether it and its ancestors fit into nodesSizeMax.
func (d *descent) fits(depth, size int) bool {
	for len(d.sizes) <= depth {
		d.sizes = append(d.sizes, 0)
	}
	d.sizes[depth] = size
	sum := 0
	for _, s := range d.sizes[:depth+1] {
		sum += s
	}
	return sum <= nodesSizeMax
}

// outlineOf returns the type and the links of a node that our codec refuses. boxo may still follow them, since it
// takes fields in any order.
func outlineOf(node []byte) (o codec.Node) {
	eachField(node, func(number protowire.Number, value []byte, _ uint64) {
		switch number {
		case 1: // PBNode.Data
			eachField(value, func(number protowire.Number, _ []byte, v uint64) {
				if number == 1 { // the UnixFS message's Type
					o.Type = codec.Type(v)
				}
			})
		case 2: // PBNode.Links
			var l codec.Link
			eachField(value, func(number protowire.Number, value []byte, _ uint64) {
				switch number {
				case 1: // PBLink.Hash
					l.Cid, _ = cid.Cast(value) // an invalid one leads nowhere
				case 2: // PBLink.Name
					l.Name = string(value)
				}
			})
			o.Links = append(o.Links, l)
		}
	})
	return o
}

// eachField calls visit for each field of a protobuf message, and stops at a malformed one. value is the content of a
// bytes field, and v that of a varint.
func eachField(message []byte, visit func(number protowire.Number, value []byte, v uint64)) {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return
		}
		message = message[n:]

		var value []byte
		var v uint64
		switch kind {
		case protowire.BytesType:
			value, n = protowire.ConsumeBytes(message)
		case protowire.VarintType:
			v, n = protowire.ConsumeVarint(message)
		default:
			n = protowire.ConsumeFieldValue(number, kind, message)
		}
		if n < 0 {
			return
		}

		visit(number, value, v)
		message = message[n:]
	}
}
