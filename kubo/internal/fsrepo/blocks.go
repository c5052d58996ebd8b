package fsrepo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
	"github.com/syndtr/goleveldb/leveldb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
)

const (
	blockExtension = ".data"
	// referencePrefix begins LevelDB's keys of the leaves that add --nocopy left in the user's files.
	referencePrefix = "/filestore/"
)

// parseShard returns the function that names the folder of a block's file.
func parseShard(spec string) (func(string) string, error) {
	kind, digits, _ := strings.Cut(strings.TrimPrefix(spec, "/repo/flatfs/shard/v1/"), "/")
	n, err := strconv.ParseUint(digits, 10, 8)
	size := int(n)
	pad := strings.Repeat("_", size+1)
	shard := map[string]func(string) string{
		"prefix":       func(name string) string { return (name + pad)[:size] },
		"suffix":       func(name string) string { return (pad + name)[len(name)+1:] },
		"next-to-last": func(name string) string { return (pad + name)[len(name):][:size] },
	}[kind]
	if err != nil || shard == nil {
		return nil, fmt.Errorf("%w: flatfs with the shard function %.80q", ErrStore, spec)
	}
	return shard, nil
}

// EachBlock visits every block without reading it. Kubo records no codec, so the CIDs are raw.
func (r *Repo) EachBlock(ctx context.Context, visit func(c cid.Cid, size int64) error) error {
	found := func(name string, size int64) error {
		hash, err := keyEncoding().DecodeString(name)
		if _, castErr := multihash.Cast(hash); err != nil || castErr != nil {
			return ctx.Err() // a stray file
		}
		return visit(cid.NewCidV1(cid.Raw, hash), size)
	}
	folders, err := readDir(r.blocks)
	if err != nil {
		return err
	}
	for _, folder := range folders {
		if folder.Type().IsRegular() || strings.HasPrefix(folder.Name(), ".") || folder.Name() == "lost+found" {
			continue
		}
		if err := eachFile(filepath.Join(r.blocks, folder.Name()), found); err != nil {
			return err
		}
	}
	for rec, err := range r.records(referencePrefix) {
		if err == nil {
			err = found(rec.key, decodeReference(rec.value).size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func eachFile(folder string, visit func(name string, size int64) error) error {
	files, err := readDir(folder)
	if err != nil {
		return err
	}
	for _, f := range files {
		name, ok := strings.CutSuffix(f.Name(), blockExtension)
		if !ok {
			continue
		}
		var info fs.FileInfo
		if info, err = f.Info(); err == nil {
			err = visit(name, min(info.Size(), block.SizeMax))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Get implements block.Getter. An error other than block.ErrNotFound names the file at fault.
func (r *Repo) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if err := errors.Join(ctx.Err(), block.Check(c)); err != nil {
		return block.Block{}, err
	}
	if b, ok := block.Inline(c); ok {
		return b, nil
	}
	name := keyEncoding().EncodeToString(c.Hash())
	path := filepath.Join(r.blocks, r.shard(name), name+blockExtension)
	data, err := readFile(path, block.SizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		path, data, err = r.readReference(name)
	}
	if errors.Is(err, leveldb.ErrNotFound) {
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	if err != nil {
		return block.Block{}, err
	}
	b, err := block.Verify(c, data)
	if err != nil {
		return block.Block{}, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// reference is the place of a leaf in a user's file.
type reference struct {
	path         string // relative to the folder that holds the repo, or a URL
	offset, size int64
}

// decodeReference ignores malformed fields. A wrong result fails the check of the block's hash.
func decodeReference(message []byte) (ref reference) {
	for len(message) > 0 {
		field, kind, n := protowire.ConsumeField(message)
		if n < 0 {
			break
		}
		_, _, tag := protowire.ConsumeTag(message)
		number, _ := protowire.ConsumeVarint(message[tag:])
		switch {
		case field == 1 && kind == protowire.BytesType:
			ref.path, _ = protowire.ConsumeString(message[tag:])
		case field == 2:
			ref.offset = int64(number)
		case field == 3:
			ref.size = int64(min(number, block.SizeMax))
		}
		message = message[n:]
	}
	return ref
}

// readReference reads a block that Kubo added with --nocopy, and so left in the user's file. It also returns that
// file's path, which Get names if the bytes no longer match their hash.
func (r *Repo) readReference(name string) (path string, data []byte, _ error) {
	value, err := r.db.Get([]byte(referencePrefix+name), nil)
	if err != nil {
		return "", nil, err
	}
	ref := decodeReference(value)
	if strings.HasPrefix(ref.path, "http://") || strings.HasPrefix(ref.path, "https://") {
		return "", nil, fmt.Errorf("added with --nocopy from %s, which is not fetched: download the file and add it", ref.path)
	}
	path = filepath.Join(filepath.Dir(r.dir), filepath.FromSlash(ref.path))
	f, _, err := open(path)
	if err != nil {
		return "", nil, fmt.Errorf("added with --nocopy: %w; put the file back", err)
	}
	defer f.Close()
	data = make([]byte, ref.size)
	if _, err := f.ReadAt(data, ref.offset); err != nil {
		return "", nil, fmt.Errorf("added with --nocopy: read %s: %w", path, err)
	}
	return path, data, nil
}
