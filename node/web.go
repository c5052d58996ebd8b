package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
	"github.com/p2pnode/p2pnode/node/internal/web/weblink"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrWebRefused means that a peer hosts no web links for this node.
var ErrWebRefused = weblink.ErrRefused

func (n *Node) webOptions() weblink.Options {
	return weblink.Options{State: n.state, Local: n.Local(), Holders: n.holders, Life: n.life, Logger: n.log, Host: n.host,
		ID: n.id, Connect: n.Connect, Open: n.webContent, Sent: n.webSent}
}

func (n *Node) openWebLinks(ctx context.Context) (err error) {
	n.webLinks, err = weblink.OpenSender(ctx, n.webOptions())
	n.background("web", n.webLinks.Run)
	if n.host != nil {
		n.closers = append(n.closers, func() error { weblink.Detach(n.host); return nil })
	}
	return err
}

// webContent reads the node's own share from the store alone, so that a changed file in place fails at once. It does
// not hold a received one, which may be larger than the cache.
func (n *Node) webContent(ctx context.Context, t ticket.Ticket) (site.Content, error) {
	root, s := t.Root, n.Local().(*Session)
	if t.Live {
		v, err := n.holders.Newest(ctx, t)
		if err != nil {
			return site.Content{}, err
		}
		root = v.Cid
	}
	if t.Peer.ID == "" {
		context.AfterFunc(ctx, s.Hold(root))
	} else {
		s = n.Session(ctx)
		s.network.Under(t.Secret, root)
	}
	c := n.siteContent(s, unixfs.Path{Root: root}, t.Name)
	if !t.Folder {
		c.FileSize = t.Size
	}
	return c, nil
}

func (n *Node) siteContent(s *Session, path unixfs.Path, name string) site.Content {
	check := func(dir unixfs.Path, below string, c cid.Cid) error { return checkEntry(s.denied, dir, below, c) }
	return site.Content{Blocks: s, Files: n.fileOptions(), Path: path, Name: name, Check: check}
}

// restoreWebLinks adds the links of those restored tickets that are valid.
func (n *Node) restoreWebLinks(ctx context.Context, saved []weblink.Record) error {
	for _, r := range saved {
		if err := n.webLinks.Add(ctx, r); err != nil && !errors.Is(err, ErrNotShared) {
			return fmt.Errorf("add web link: %w", err)
		}
	}
	return nil
}

// ServeDownload sends a file, or a folder as a zip archive, to a browser. After an error it has sent nothing.
func (n adapterAPI) ServeDownload(w http.ResponseWriter, r *http.Request, path unixfs.Path, name string) error {
	from := n.Session(r.Context()).stream(path.Root, retain.StreamOptions{})
	defer from.hold.Close()
	c := n.siteContent(from.Session, path, name)
	c.Blocks, c.Files = from, from.fileOptions(c.Files)
	return site.Download(w, r, c)
}

// AddLocalLink has LocalLinks serve a ticket of this node, and returns the link's path. port is kept for LocalLinkPort.
func (n adapterAPI) AddLocalLink(ctx context.Context, text string, port int) (string, error) {
	return admitCall(ctx, n.Node, "make web link", func(ctx context.Context) (string, error) {
		t, err := ticket.Parse(text)
		if err != nil {
			return "", err
		}
		return n.webLinks.AddLocal(ctx, t.Secret, port)
	})
}

// LocalLinks returns a handler of the web links for the local network.
func (n adapterAPI) LocalLinks() http.Handler { return n.webLinks.LocalHandler() }

// LocalLinkPort returns the port of the newest of those links, or 0 if none is left.
func (n adapterAPI) LocalLinkPort() int { return n.webLinks.LocalPort() }

// Links returns the valid links of the node's shares, with their visits.
func (n adapterAPI) Links() []weblink.Link { return n.webLinks.Links() }

// IsLinkHost reports whether a peer hosts a web link of a share.
func (n adapterAPI) IsLinkHost(p peer.ID, share cid.Cid) bool { return n.webLinks.IsHost(p, share) }

// AddHostedLink has the host at a multiaddr serve a ticket of this node, and returns the link. Without a ticket it only
// checks that the host serves this node, and returns its origin.
func (n adapterAPI) AddHostedLink(ctx context.Context, text, addr string) (string, error) {
	return admitCall(ctx, n.Node, "make web link", func(ctx context.Context) (string, error) {
		host, err := n.linkHost(addr)
		if err != nil {
			return "", err
		}
		if text == "" {
			return n.webLinks.Renew(ctx, host, addr)
		}
		t, err := ticket.Parse(text)
		if err != nil {
			return "", err
		}
		return n.webLinks.AddHosted(ctx, t.Secret, host, addr)
	})
}

// linkHost returns the peer of a multiaddr, if this node can ask it to host links.
func (n *Node) linkHost(addr string) (peer.ID, error) {
	host, err := p2phost.ParseAddr(addr)
	switch {
	case err != nil:
		return "", err
	case n.host == nil:
		return "", ErrOffline
	case host.ID == n.id:
		return "", errors.New("a daemon cannot host its own links: use a second repo, with --repo")
	}
	return host.ID, nil
}

// OpenTunnel has the host at a multiaddr serve a link for uploads, until the tunnel or the node is closed.
func (n adapterAPI) OpenTunnel(ctx context.Context, key, addr string) (tunnel net.Conn, link string, err error) {
	err = n.admit(ctx, "make web link", func(ctx context.Context) error {
		host, err := n.linkHost(addr)
		if err != nil {
			return err
		}
		tunnel, link, err = n.webLinks.OpenTunnel(ctx, key, host, addr)
		return err
	})
	return tunnel, link, err
}

// HostLinks makes an online node the host of some senders' web links, and returns their handler, which visitors reach
// at origin. bytesPerSec limits all downloads and uploads together; 0 is unlimited.
func (n adapterAPI) HostLinks(origin string, senders []peer.ID, bytesPerSec int64) http.Handler {
	for _, id := range senders {
		n.border.Admit(id)
	}
	return weblink.Host(n.webOptions(), origin, senders, bytesPerSec)
}
