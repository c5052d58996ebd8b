package rpc

import (
	"context"
	"fmt"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/ipld/go-ipld-prime/datamodel"
	cidlink "github.com/ipld/go-ipld-prime/linking/cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// parsePath reads an argument that names content: CID/a/b, /ipfs/CID/a/b, /ipld/CID/a/b or /ipns/NAME/a/b.
func (s *server) parsePath(ctx context.Context, text string) (p unixfs.Path, err error) {
	if node.IsName(text) {
		p, err = s.node.ResolvePath(ctx, text)
	} else {
		p, err = unixfs.ParsePath(strings.TrimPrefix(text, "/ipld/"))
	}
	if err != nil {
		return p, err
	}
	return p, s.node.CheckPath(p)
}

// target is where a path ends: at a block, or at a field inside it.
type target struct {
	cid    cid.Cid
	fields []string
}

// resolve follows a path without getting the block that its last link names. Below /ipld/, a dag-pb node is a record
// with the fields Data and Links, and no folder.
func (s *server) resolve(ctx context.Context, g block.Getter, text string) (target, error) {
	p, err := s.parsePath(ctx, text)
	if err != nil {
		return target{}, err
	}
	at := target{p.Root, p.Segments}
	for len(at.fields) > 0 {
		next := target{fields: at.fields[1:]}
		if at.cid.Type() == cid.DagProtobuf && !strings.HasPrefix(text, "/ipld/") {
			next.cid, err = unixfs.Follow(ctx, g, unixfs.Path{Root: at.cid, Segments: at.fields[:1]})
		} else {
			next, _, err = descend(ctx, g, at)
			if err == nil && !next.cid.Defined() {
				break
			}
		}
		if err != nil {
			return target{}, err
		}
		at = next
	}
	return at, nil
}

// descend follows the fields of a record. It returns the first link on the way with the fields that are left, or else
// the value at the end.
func descend(ctx context.Context, g block.Getter, at target) (target, datamodel.Node, error) {
	b, err := g.Get(ctx, at.cid)
	if err != nil {
		return target{}, nil, err
	}
	value, err := decodeBlock(b)
	if err != nil {
		return target{}, nil, err
	}
	for i, name := range at.fields {
		value, err = value.LookupBySegment(datamodel.PathSegmentOfString(name))
		if err != nil || value.IsAbsent() {
			return target{}, nil, fmt.Errorf("no link named %q under %s", name, at.cid)
		}
		if link, err := value.AsLink(); err == nil {
			return target{link.(cidlink.Link).Cid, at.fields[i+1:]}, nil, nil
		}
	}
	return target{}, value, nil
}

// resolveAll returns the block at which each argument ends. A CID alone may be denied, so that it can be unpinned and
// removed; the node refuses to read it.
func (s *server) resolveAll(ctx context.Context, g block.Getter, args []string) (cids []cid.Cid, _ error) {
	for _, arg := range args {
		if p, err := unixfs.ParsePath(strings.TrimPrefix(arg, "/ipld/")); err == nil && len(p.Segments) == 0 {
			cids = append(cids, p.Root)
			continue
		}
		at, err := s.resolve(ctx, g, arg)
		if err != nil {
			return nil, err
		}
		cids = append(cids, at.cid)
	}
	return cids, nil
}

// resolvePath implements the command resolve.
func (s *server) resolvePath(ctx context.Context, c *call) error {
	arg := c.args[0]
	if strings.HasPrefix(arg, "/ipns/") && !c.bool("recursive", true) {
		return unsupported("resolve with recursive=false; use name/resolve")
	}
	at, err := s.resolve(ctx, s.node.Session(ctx), arg)
	if err != nil {
		return err
	}
	namespace := "/ipfs/"
	if strings.HasPrefix(arg, "/ipld/") {
		namespace = "/ipld/"
	}
	if root, _, _ := strings.Cut(strings.TrimPrefix(arg, namespace), "/"); c.base == nil {
		c.base = baseOf(root) // the answer uses the argument's multibase
	}
	return c.reply(struct{ Path string }{namespace + strings.Join(append([]string{c.spell(at.cid)}, at.fields...), "/")})
}
