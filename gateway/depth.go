package gateway

import (
	"errors"

	"github.com/ipfs/go-cid"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/nodecache"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// boxo reads a file however deep its nodes lie inside each other, and keeps all
// that are above the place it reads. So a request knows how deep every node is
// that it reads, and ends where no honest content is.
const (
	// fileDepthMax is how many levels of nodes a file may have.
	fileDepthMax = 64
	// dirDepthMax is how many directories, or shards of one, may lie inside each
	// other.
	dirDepthMax = 1024
	// nodesSizeMax is the most bytes of nodes on the way to one part of a file.
	// Files of terabytes have some 200 KiB.
	nodesSizeMax = 8 << 20
	// shardPrefixMax is the longest name in bytes that leads from one shard of a
	// directory to the next.
	shardPrefixMax = 3
)

// errTooDeep means content that is nested deeper than any honest content.
var errTooDeep = errors.New("the content exceeds this gateway's nesting limit")

// level is how deep a node is: in a file, or in directories.
type level struct{ file, dirs int }

// descent is the way of a request into a DAG, which is read depth first.
type descent struct {
	ahead map[cid.Cid]level // nodes that a node which was read links to
	sizes []int             // of the file nodes that were read last, by level
	file  cid.Cid           // root of the first file that was read and has more blocks
}

// enter takes in a node that is read. tree says that directories are gone into,
// not only listed.
func (d *descent) enter(b block.Block, nodes *nodecache.Cache, tree bool) error {
	c := b.Cid()
	if c.Type() != cid.DagProtobuf {
		return nil
	}
	n, err := nodes.Decode(b)
	if err != nil {
		n = outlineOf(b.RawData())
	}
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
	if n.Type == codec.TypeFile && !d.file.Defined() {
		d.file = c
	}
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

// fits tells whether a file node of size bytes, with those above it, is within
// nodesSizeMax.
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
		case 1:
			eachField(value, func(number protowire.Number, _ []byte, v uint64) {
				if number == 1 {
					o.Type = codec.Type(v)
				}
			})
		case 2:
			var l codec.Link
			eachField(value, func(number protowire.Number, value []byte, _ uint64) {
				switch number {
				case 1:
					l.Cid, _ = cid.Cast(value) // an invalid one leads nowhere
				case 2:
					l.Name = string(value)
				}
			})
			o.Links = append(o.Links, l)
		}
	})
	return o
}

// eachField calls visit with every field of message, up to one that is malformed:
// bytes have a value, numbers v.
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
