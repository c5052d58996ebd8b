package scan

import (
	"context"
	"io"
	"io/fs"
	"os"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// samples is the most chunks that Sample hashes: enough to estimate a share of the content within a tenth.
const samples = 64

// Sample returns the CIDs, under the default profile, of chunks that are spread evenly over the total bytes of the
// sources. It skips files that cannot be read. The node looks the CIDs up, to estimate how much of the content is
// stored or repeated, and so needs no space.
func (p *Packer) Sample(ctx context.Context, sources []Source, total int64) (cids []string) {
	step := max(int64(build.V1_2025.ChunkSize), total/samples) // a chunk that is taken twice would pass for a repeat
	next := step / 2                                           // from the start of the current file
	for _, s := range sources {
		p.eachFile(s, func(name string, info fs.FileInfo) {
			for ; next < info.Size() && len(cids) < samples; next += step {
				if c, err := p.chunkAt(ctx, name, info, next); err == nil {
					cids = append(cids, c)
				}
			}
			next -= info.Size()
		})
	}
	return cids
}

// chunkAt returns the CID of the chunk around a byte of a file.
func (p *Packer) chunkAt(ctx context.Context, name string, info fs.FileInfo, offset int64) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var o build.Options
	chunk := int64(build.V1_2025.ChunkSize)
	if info.Size() <= chunk { // a larger file has its metadata in its root block
		o.Mode = p.o.modeOf(name, info)
	}
	if p.o.Mtime && info.Size() <= chunk {
		o.ModTime = info.ModTime()
	}
	l, err := build.File(ctx, discard{}, io.NewSectionReader(f, offset-offset%chunk, chunk), o)
	return l.Cid.String(), err
}

type discard struct{}

func (discard) Put(context.Context, ...block.Block) error { return nil }

// eachFile visits the regular files of s, and ignores errors. It reads none, so keys are among them.
func (p *Packer) eachFile(s Source, visit func(name string, info fs.FileInfo)) {
	byName := func(_ string, info fs.FileInfo) (Secret, error) { return secretByEntry(info), nil }
	_ = p.walk(s, omissions{byName, func(string) {}, func(_, _ string) {}}, func(name string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				visit(name, info)
			}
		}
		return nil
	})
}
