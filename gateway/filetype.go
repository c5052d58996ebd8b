package gateway

import (
	"context"
	"errors"
	"io"
	"mime"
	"path"

	"github.com/gabriel-vasile/mimetype"
	"github.com/ipfs/boxo/gateway"
	boxopath "github.com/ipfs/boxo/path"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs"
)

// typesMax is how many files' types are remembered, so that a player's ranges read the first leaf only once.
const typesMax = 2048

// typeOfRange returns the Content-Type for a range that does not begin at 0, or "" if the file's name tells it. It is
// the type of the whole file, because browsers refuse a range of media that has another.
func (b *backend) typeOfRange(ctx context.Context, root block.Block) string {
	f := fetchOf(ctx)
	if mime.TypeByExtension(path.Ext(f.fileName(ctx))) != "" {
		return ""
	}
	if known, ok := b.types.Get(root.Cid()); ok {
		return known
	}

	// The start gets as long as any block, since the line may be slow. Its timeout must not end the request.
	f.timer.Stop()
	defer f.timer.Reset(f.timeout)
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	start, err := b.reader.start(ctx, root)
	if err != nil { // the range is served all the same
		f.out.provisional = true
		return "application/octet-stream"
	}

	detected := mimetype.Detect(start).String()
	b.types.Add(root.Cid(), detected)
	return detected
}

// fileName returns the name from which boxo takes a file's type, or "".
func (f *fetch) fileName(ctx context.Context) string {
	if name := f.url.Query().Get("filename"); name != "" {
		return name
	}
	p, ok := ctx.Value(gateway.ContentPathKey).(boxopath.Path)
	if !ok || len(p.Segments()) <= 2 { // a namespace and a root
		return ""
	}
	return path.Base(p.String())
}

// start returns the bytes from which a file's type is detected.
func (r *reader) start(ctx context.Context, root block.Block) ([]byte, error) {
	file, err := unixfs.OpenWith(ctx, rooted{r, root}, root.Cid(), unixfs.FileOptions{Decode: r.nodes.Decode})
	if err != nil {
		return nil, err
	}
	defer file.Close()

	start := make([]byte, sniffSize)
	n, err := file.ReadAt(start, 0)
	if errors.Is(err, io.EOF) {
		return start[:n], nil
	}
	return start, err
}
