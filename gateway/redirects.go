package gateway

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/ipfs/boxo/files"
	"github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/path"

	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// rulesSizeMax is the specification's 64 KiB for _redirects, in UTF-16 with a BOM. boxo refuses a larger file.
const rulesSizeMax = 2*64<<10 + 2

// readsRules reports whether boxo gets p to parse it as a site's rules, which it does once after a missing path. A
// client that asks for the file gets the bytes of its CID.
func readsRules(ctx context.Context, p path.ImmutablePath) bool {
	f := fetchOf(ctx)
	return f != nil && strings.HasSuffix(p.String(), "/_redirects") && f.missed.Swap(false)
}

// decodeRules returns a _redirects file as the plain UTF-8 that boxo parses, and closes it.
func decodeRules(file io.ReadCloser) (*gateway.GetResponse, error) {
	data, err := io.ReadAll(io.LimitReader(file, rulesSizeMax))
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	text := textfile.Decode(data)
	return gateway.NewGetResponseFromReader(files.NewBytesFile(text), int64(len(text))), nil
}
