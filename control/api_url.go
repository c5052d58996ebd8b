package control

import (
	"context"

	"github.com/p2pnode/p2pnode/unixfs"
)

// URLs serves content to players and browsers on the daemon's machine, at addresses with a secret.
type URLs interface {
	// Issue returns the address of a path. name, which may be empty, is that of a file.
	Issue(ctx context.Context, at unixfs.Path, name string) (string, error)
	// Close ends all addresses that were issued so far.
	Close() error
}

// Address is a URL with a secret, which reaches one file or folder.
type Address struct {
	URL string `json:"url"`
}

// URL returns an address for content that may be private. It works until the daemon stops, EndURLs is called, or the
// content's share ends. name is the last segment of a file's address; by default it is that of the path or the share.
func (c *Client) URL(ctx context.Context, ref Ref, name string) (Address, error) {
	query := ref.query()
	query.Set("name", name)
	return post[Address](ctx, c, "url", query)
}

// EndURLs ends all addresses that URL has returned.
func (c *Client) EndURLs(ctx context.Context) error { return c.command(ctx, "url/end", nil) }

func (s *server) issueURL(ctx context.Context, r *request, at unixfs.Path) (any, error) {
	if s.options.URLs == nil {
		return nil, &Error{Code: CodeUnreachable, Message: "no daemon is running", Hint: "start the daemon: p2pnode daemon"}
	}
	url, err := s.options.URLs.Issue(ctx, at, r.text("name"))
	return Address{url}, err
}

func (s *server) endURLs(context.Context, *request) (any, error) {
	if s.options.URLs == nil {
		return nil, nil
	}
	return nil, s.options.URLs.Close()
}
