package control

import (
	"context"
	"iter"
	"net/url"
	"time"
)

// Download is an unfinished get or pin. Its blocks are kept until it expires.
type Download struct {
	Cid     string    `json:"cid"`
	Ref     string    `json:"ref,omitempty"` // as requested
	Bytes   int64     `json:"bytes"`         // stored so far
	Expires time.Time `json:"expires,omitzero"`
}

func (s *server) downloads(ctx context.Context, _ *params, out *stream) (any, error) {
	for d, err := range s.node.Downloads(ctx) {
		if err == nil {
			err = out.item(Download{Cid: d.Cid.String(), Ref: d.Ref, Bytes: d.Bytes, Expires: d.Expires})
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) removeDownload(ctx context.Context, p *params, _ *stream) (any, error) {
	root := p.cid()
	if p.err != nil {
		return nil, p.err
	}
	return result(Pin{Cid: root.String()}, s.node.RemoveDownload(ctx, root))
}

// Downloads yields the unfinished downloads, the oldest first.
func (c *Client) Downloads(ctx context.Context) iter.Seq2[Download, error] {
	return items[Download](ctx, c, "downloads/ls", nil)
}

// RemoveDownload abandons an unfinished download.
func (c *Client) RemoveDownload(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "downloads/rm", url.Values{"ref": {ref}})
}
