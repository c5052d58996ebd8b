package kubo

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
	"github.com/p2pnode/p2pnode/node"
)

// Scope says which blocks are imported.
type Scope int

// The scopes.
const (
	AllBlocks    Scope = iota
	RootedBlocks       // those of pins and MFS
	NoBlocks           // and no pin or MFS either
)

// Problem describes an item that could not be imported.
type Problem struct {
	Kind  string `json:"kind"` // block, pin, mfs, key, name, denylist or state
	Cid   string `json:"cid,omitempty"`
	Name  string `json:"name,omitempty"`
	Cause string `json:"cause"`
}

// Progress describes a running import. It counts only what the node lacked at the start.
type Progress struct {
	Bytes      int64 `json:"bytes"`
	TotalBytes int64 `json:"total_bytes"`
	Pins       int   `json:"pins"`
	TotalPins  int   `json:"total_pins"`
}

// Result counts what an import has done.
type Result struct {
	Blocks      int64 `json:"blocks"`   // copied by this run
	Bytes       int64 `json:"bytes"`    // their size
	Unpinned    int64 `json:"unpinned"` // of those, the ones that neither a pin nor MFS reaches
	Pins        int   `json:"pins"`     // made by this run
	PinsPresent int   `json:"pins_present"`
	Keys        int   `json:"keys"`
	Names       int   `json:"names"` // IPNS records
	MFS         *MFS  `json:"mfs,omitempty"`
	Problems    int   `json:"problems"`
}

// MFS describes the imported MFS folder.
type MFS struct {
	Cid     string `json:"cid"`
	Path    string `json:"path"`    // in the node's MFS
	Missing int    `json:"missing"` // blocks that Kubo lacked too, as after a lazy files cp
}

// ImportOptions configure an import. Both functions are required, and are called by one goroutine at a time.
type ImportOptions struct {
	Scope    Scope
	Progress func(Progress)
	Problem  func(Problem)
}

// Plan lists the pins and blocks that an import has to copy.
type Plan struct {
	checkDenylist func([]byte) (warnings []string, _ error)

	from    *fsrepo.Repo
	o       ImportOptions
	pins    []fsrepo.Pin     // that the node lacks
	mfsRoot cid.Cid          // undefined for none
	lacking map[string]int64 // sizes of the blocks that the node lacks, by multihash
	size    int64            // of those that will be copied, in bytes
	result  Result
}

// Prepare compares the two repos and changes nothing. It fails with disk.ErrFull or disk.ErrLimit if the blocks
// cannot fit.
func (r *Repo) Prepare(ctx context.Context, n *node.Node, o ImportOptions) (*Plan, error) {
	from := r.files
	p := &Plan{from: from, o: o, checkDenylist: adapter.Of(n).CheckDenylist, lacking: make(map[string]int64)}
	if from.TornLog {
		p.problem(Problem{Kind: "state"}, errors.New("a part of LevelDB's log is unreadable, so Kubo's last changes may be missing; start and stop Kubo once, and check its pins"))
	}
	if o.Scope == NoBlocks {
		return p, nil
	}

	if err := from.CheckStores(); err != nil {
		return nil, err
	}
	if err := p.listRoots(ctx, n); err != nil {
		return nil, err
	}

	// Find the blocks that the node lacks, or has only in place. One that Kubo has both in flatfs and in a user's file
	// counts once.
	err := from.EachBlock(ctx, func(c cid.Cid, size int64) error {
		_, listed := p.lacking[string(c.Hash())]
		if stored, _ := adapter.Of(n).HasCopy(ctx, c); !stored && !listed { // Get reports a CID that no block may have
			p.lacking[string(c.Hash())], p.size = size, p.size+size
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("list Kubo's blocks: %w", err)
	}

	// Under this scope only the blocks of pins and MFS need space.
	if o.Scope == RootedBlocks {
		if p.size, err = p.rootedSize(ctx); err != nil {
			return nil, err
		}
	}
	if err := n.CheckRoom(ctx, p.size); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Plan) problem(about Problem, cause error) {
	about.Cause = cause.Error()
	p.result.Problems++
	p.o.Problem(about)
}

// listRoots finds the MFS root, and the pins that the node lacks.
func (p *Plan) listRoots(ctx context.Context, n *node.Node) (err error) {
	here := make(map[cid.Cid]node.Pin)
	for pin, err := range n.Pins(ctx) {
		if err != nil {
			return err
		}
		here[pin.Cid] = pin
	}
	for pin, err := range p.from.Pins() {
		if err != nil {
			p.problem(Problem{Kind: "pin"}, err)
			continue
		}
		mine, pinned := here[pin.Cid]
		if pinned && !mine.Private && !mine.InPlace && (pin.Direct || !mine.Direct) && (mine.Name != "" || pin.Name == "") {
			p.result.PinsPresent++
			continue
		}
		if mine.Name != "" {
			pin.Name = mine.Name
		}
		p.pins = append(p.pins, pin)
	}
	if p.mfsRoot, err = p.from.MFSRoot(); err != nil {
		p.problem(Problem{Kind: "mfs"}, err)
	}
	return nil
}

// rootedSize returns the bytes that the node lacks of the pins and MFS. It reads them all.
func (p *Plan) rootedSize(ctx context.Context) (size int64, _ error) {
	seen := make(map[cid.Cid]bool)
	get := func(ctx context.Context, c cid.Cid) (block.Block, error) {
		b, err := p.from.Get(ctx, c)
		if err != nil {
			return b, &gap{err}
		}
		size += p.lacking[string(c.Hash())]
		return b, nil
	}
	for _, pin := range append(slices.Clip(p.pins), fsrepo.Pin{Cid: p.mfsRoot}) {
		if _, err := walk(ctx, get, pin, seen); err != nil {
			return 0, err
		}
	}
	return min(size, p.size), nil
}

// Run imports into n, which has the repo that Prepare saw. Items that cannot be imported go to ImportOptions.Problem.
// An error means that the node accepts no more writes, or that ctx has ended.
func (p *Plan) Run(ctx context.Context, n *node.Node) (Result, error) {
	err := p.importNames(ctx, n)
	if err == nil && p.o.Scope != NoBlocks {
		err = newCopier(p, n).run(ctx)
	}
	return p.result, err
}

// importNames copies Kubo's IPNS keys and its stored IPNS records into n, so that the node can continue those names. An
// item that fails is reported as a problem, and the rest go on.
func (p *Plan) importNames(ctx context.Context, n *node.Node) error {
	keys, err := p.from.Keys()
	if err != nil {
		p.problem(Problem{Kind: "key"}, err)
	}
	for _, k := range keys {
		if err = k.Err; err == nil {
			_, err = n.ImportKey(ctx, k.Name, k.Data)
		}
		if errors.Is(err, node.ErrKeyExists) {
			err = fmt.Errorf("%w; rename that one with p2pnode key rename, and import again", err)
		}
		if err := p.count(ctx, &p.result.Keys, Problem{Kind: "key", Name: k.Name}, err); err != nil {
			return err
		}
	}
	if !p.from.HasState() {
		return nil
	}
	for r, err := range p.from.NameRecords() {
		if err == nil {
			_, err = adapter.Of(n).ImportNameRecord(ctx, r.Name.String(), r.Record)
		}
		if err := p.count(ctx, &p.result.Names, Problem{Kind: "name", Name: r.Name.String()}, err); err != nil {
			return err
		}
	}
	return nil
}

// count records the outcome of one item. It returns err if the next items would fail too.
func (p *Plan) count(ctx context.Context, done *int, item Problem, err error) error {
	switch {
	case err == nil:
		*done++
	case ctx.Err() != nil, slices.ContainsFunc([]error{disk.ErrFull, disk.ErrLimit, disk.ErrBroken, node.ErrReadOnly, node.ErrClosed},
		func(fatal error) bool { return errors.Is(err, fatal) }):
		return err
	default:
		p.problem(item, err)
	}
	return nil
}
