package control

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node"
)

// GC removes unreferenced blocks. With dry, it only counts them.
func (c *Client) GC(ctx context.Context, dry bool) (node.GCResult, error) {
	return post[node.GCResult](ctx, c, "gc", url.Values{"dry-run": {strconv.FormatBool(dry)}})
}

// Verify checks every block, and calls problem for each defect.
func (c *Client) Verify(ctx context.Context, problem func(node.VerifyProblem)) (node.VerifyResult, error) {
	var r node.VerifyResult
	err := c.call(ctx, http.MethodPost, "verify", nil, on(kindItem, problem), &r)
	return r, err
}

// Backup returns a copy of the repo as a tar archive, without the segments in have. A whole tar that lacks
// attachments ends with node.ErrAttachmentsMissing instead of io.EOF.
func (c *Client) Backup(ctx context.Context, have []node.SavedSegment) (*Data, error) {
	list, err := json.Marshal(have)
	if err != nil {
		return nil, err
	}
	// Without a format, a daemon of release 0.6.0 sends a backup of format 2.
	form := strings.NewReader(url.Values{"have": {string(list)}, "format": {strconv.Itoa(repodir.Format)}}.Encode())
	resp, err := c.Lenient().do(ctx, http.MethodPost, "backup", nil, form, typeForm)
	if err != nil {
		return nil, err
	}
	return newData(ctx, resp), nil
}

func (s *server) gc(ctx context.Context, _ *request, dry bool) (any, error) {
	return s.node.GC(ctx, node.GCOptions{DryRun: dry})
}

// verify checks every block, and sends an item for each defect.
func (s *server) verify(ctx context.Context, r *request) (any, error) {
	return s.node.Verify(ctx, node.VerifyOptions{Problem: func(v node.VerifyProblem) {
		_ = r.out.item(v) // a client that is gone has cancelled ctx
	}})
}

// backup sends a copy of the repo.
func (s *server) backup(ctx context.Context, r *request, w *dataWriter) error {
	var have []node.SavedSegment
	if text := r.text("have"); text != "" {
		if err := json.Unmarshal([]byte(text), &have); err != nil {
			r.refuse("have", err)
		}
	}
	if r.err != nil {
		return r.err
	}
	return s.node.Backup(ctx, w, have)
}
