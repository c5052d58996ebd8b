package node

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Errors of names.
var (
	// ErrNameNotFound means that an IPNS name has no valid record, or a domain no DNSLink.
	ErrNameNotFound = namesys.ErrNotFound
	// ErrNameInvalid means a malformed name, record, key, label or option.
	ErrNameInvalid = namesys.ErrInvalid
	// ErrSequence means a sequence number that is not above the name's last one.
	ErrSequence = namesys.ErrSequence
)

// DNSResolver looks up TXT records for DNSLink. *net.Resolver implements it.
type DNSResolver interface {
	LookupTXT(ctx context.Context, domain string) ([]string, error)
}

// NameRecord is a verified IPNS record.
type NameRecord struct {
	Name     string        `json:"name"`              // k51…
	Value    string        `json:"value"`             // /ipfs/CID/path, or /ipns/NAME/path
	Sequence uint64        `json:"sequence"`          // resolvers prefer the highest
	Expires  time.Time     `json:"expires"`           // unless it is renewed
	TTL      time.Duration `json:"ttl_ns"`            // how long resolvers may cache it
	Data     []byte        `json:"record"`            // the signed record
	Key      string        `json:"key,omitempty"`     // the key's label, if this node has it
	Pending  bool          `json:"pending,omitempty"` // it has reached no peer yet
}

// PublishOptions configure PublishName. The zero value has Kubo's defaults.
type PublishOptions struct {
	// Key is the label or IPNS name of the key. "" means SelfKey.
	Key string
	// Lifetime is how long the record stays valid once this node stops renewing it. 0 means 48 hours, after which
	// DHT servers drop any record.
	Lifetime time.Duration
	// TTL is how long resolvers may cache the record, at most Lifetime. 0 means 5 minutes, and a negative value not at all.
	TTL time.Duration
	// Sequence is the record's number, which must be above the last. 0 means the next.
	Sequence uint64
	// Local returns once the record is stored, and leaves the network to the background.
	Local bool
}

// ResolveOptions configure ResolveName.
type ResolveOptions struct {
	// Fresh asks the network even about a name that was resolved or published within its TTL and the last minute.
	Fresh bool
	// Once stops after the first name, whose value may be another.
	Once bool
}

// openNames follows the network, if the node has one.
func (n *Node) openNames(ctx context.Context, key crypto.PrivKey, o Options) error {
	options := namesys.Options{State: n.state, Self: key, Offline: ErrOffline, Refuse: n.refuseName, Logger: n.log}
	if state, ok := n.state.(*repo.State); ok {
		options.Erase = state.Erase
	}
	if n.host != nil {
		options.Routers = []namesys.Router{n.dht}
		for _, r := range n.routers() {
			options.Routers = append(options.Routers, r)
		}
		options.LookupTXT = net.DefaultResolver.LookupTXT
	}
	if o.DNS != nil {
		options.LookupTXT = o.DNS.LookupTXT
	}
	n.names = namesys.New(options)
	n.background("names", n.names.Run)
	if n.folder == nil || !n.folder.WasBackup() || !n.takesWrites() {
		return nil
	}
	if err := n.names.Resume(ctx); err != nil {
		return fmt.Errorf("open names: %w", err)
	}
	return n.folder.ForgetBackup()
}

// PublishName points the IPNS name of a key at ref: a CID with an optional path, or another name as /ipns/NAME. It
// neither fetches nor pins the content, and refuses private content with ErrPrivate.
//
// On return the record is durable, and numbered above the name's earlier ones, also those published after a backup
// that the repo comes from. Without peers it is Pending, and is sent when the node has some. The node renews it,
// across restarts, until the key is removed.
func (n *Node) PublishName(ctx context.Context, ref string, o PublishOptions) (NameRecord, error) {
	return admitCall(ctx, n, "publish name", func(ctx context.Context) (NameRecord, error) {
		if n.readOnly {
			return NameRecord{}, ErrReadOnly
		}
		value, err := n.publicValue(ctx, ref)
		if err != nil {
			return NameRecord{}, err
		}
		r, err := n.names.Publish(ctx, value, namesys.PublishOptions(o))
		return NameRecord(r), err
	})
}

// publicValue returns ref as a record spells it. A record is public, so it must not give away a private CID.
func (n *Node) publicValue(ctx context.Context, ref string) (string, error) {
	if namesys.IsPath(ref) {
		p, err := namesys.ParsePath(ref)
		return p.String(), err
	}
	p, err := unixfs.ParsePath(ref)
	if err == nil && n.access.For(access.Peer).Hides(ctx, p.Root) {
		err = fmt.Errorf("%s: %w", p.Root, ErrPrivate)
	}
	return p.String(), err
}

// Names lists the last record of each key that has published.
func (n *Node) Names(ctx context.Context) ([]NameRecord, error) {
	return admitCall(ctx, n, "list names", func(ctx context.Context) (records []NameRecord, _ error) {
		all, err := n.names.Published(ctx)
		for _, r := range all {
			records = append(records, NameRecord(r))
		}
		return records, err
	})
}

// ResolveName returns the path, /ipfs/CID/…, that an IPNS name or a DNSLink domain leads to. The name may begin with
// /ipns/ or ipns://, and be followed by a path. An offline node resolves only its own names.
func (n *Node) ResolveName(ctx context.Context, name string, o ResolveOptions) (string, error) {
	return admitCall(ctx, n, "resolve name", func(ctx context.Context) (string, error) {
		return n.names.Resolve(ctx, name, namesys.ResolveOptions(o))
	})
}

// IsName reports whether a reference begins with /ipns/ or ipns://, so that only ResolvePath can read it.
func IsName(ref string) bool { return namesys.IsPath(ref) }

// ResolvePath is unixfs.ParsePath for a reference that may also begin with /ipns/NAME or ipns://NAME.
func (n *Node) ResolvePath(ctx context.Context, ref string) (_ unixfs.Path, err error) {
	if IsName(ref) {
		if ref, err = n.ResolveName(ctx, ref, ResolveOptions{}); err != nil {
			return unixfs.Path{}, err
		}
	}
	return unixfs.ParsePath(ref)
}

// LookupName returns the latest valid record of an IPNS name. Of the options only Fresh matters.
func (n adapterAPI) LookupName(ctx context.Context, name string, o ResolveOptions) (NameRecord, error) {
	return admitCall(ctx, n.Node, "look up name", func(ctx context.Context) (NameRecord, error) {
		r, err := n.names.Lookup(ctx, name, o.Fresh)
		return NameRecord(r), err
	})
}

// ImportNameRecord durably makes a signed record, even an expired one, the last of its name, unless the node has a
// later one. It returns the one that counts. Sequence numbers continue from it, and it is renewed whenever the node has
// the key, which may come later.
func (n adapterAPI) ImportNameRecord(ctx context.Context, name string, record []byte) (NameRecord, error) {
	return admitCall(ctx, n.Node, "import name record", func(ctx context.Context) (NameRecord, error) {
		if n.readOnly {
			return NameRecord{}, ErrReadOnly
		}
		r, err := n.names.Import(ctx, name, record)
		return NameRecord(r), err
	})
}

// PutNameRecord sends a valid record that was signed elsewhere to the network, once. It fails with ErrSequence if the
// name has a later one. If the result is Pending, no peer took it, and only this node knows it until it closes.
func (n adapterAPI) PutNameRecord(ctx context.Context, name string, record []byte) (NameRecord, error) {
	return admitCall(ctx, n.Node, "put name record", func(ctx context.Context) (NameRecord, error) {
		r, err := n.names.Put(ctx, name, record)
		return NameRecord(r), err
	})
}

// GetCachedValue returns the latest valid IPNS record under a routing key, "/ipns/" and the binary name. Unlike
// GetValue it uses the cache of names, so a gateway prefers it.
func (n *Node) GetCachedValue(ctx context.Context, key string) ([]byte, error) {
	raw, ok := strings.CutPrefix(key, "/ipns/")
	if !ok {
		return nil, fmt.Errorf("look up %.80q: %w", key, ErrNameInvalid)
	}
	r, err := adapterAPI{n}.LookupName(ctx, peer.ID(raw).String(), ResolveOptions{})
	return r.Data, err
}
