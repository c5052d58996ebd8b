package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/unixfs"
)

// Names looks up IPNS records. *dht.DHT implements it. If it also has the method GetCachedValue of *node.Node, the
// gateway calls that and caches no record itself.
type Names interface {
	// GetValue returns the record under key, which is "/ipns/" and the binary name. The gateway validates the record.
	GetValue(ctx context.Context, key string) ([]byte, error)
}

// Resolver looks up DNS TXT records for DNSLink. *net.Resolver implements it. A net.Error counts as a temporary
// failure, except a *net.DNSError with IsNotFound. Any other error means that there is no record.
type Resolver interface {
	LookupTXT(ctx context.Context, name string) ([]string, error)
}

// ConcurrencyDefault is the default of Options.ConcurrencyMax.
const ConcurrencyDefault = 128

// requestDurationMax limits a request's total duration.
const requestDurationMax = 12 * time.Hour

// Options configure a gateway. The zero value serves localhost and loopback addresses, and resolves no IPNS names.
type Options struct {
	// Hosts lists the gateway's additional host names, without port. A domain serves {cid}.ipfs.HOST and redirects
	// paths there; an IP address serves paths. Requests for any other Host are refused.
	Hosts []string

	// PathHosts lists additional names that serve only paths, for domains without wildcard DNS. "*" matches every
	// name, which disables the DNS rebinding protection.
	PathHosts []string

	// LocalNetwork is for a gateway that LAN clients reach. It also serves paths under every IP address and under
	// LAN-only names: those without a dot, or in .local, .internal and .home.arpa.
	LocalNetwork bool

	// LocalhostInPlace makes localhost serve files without a redirect. Only web pages, which need their own origin,
	// are redirected to {cid}.ipfs.localhost. Default: every path is, as under Hosts.
	LocalhostInPlace bool

	// Sites lists domains whose DNSLink is served when they are the Host, as for a website whose A record points
	// here. "*" serves every DNSLink domain, which disables the DNS rebinding protection.
	Sites []string

	// NoFetch serves only the blocks that the local getter has, and answers 404 for others. Names are still resolved.
	NoFetch bool

	// Trustless serves only what clients can verify: blocks, CARs and IPNS records. Requests for files, listings, sites
	// and other formats get status 406, under every host name.
	Trustless bool

	// TrustlessHosts lists names under which, and below which, the gateway behaves as with Trustless. A name serves
	// paths, or subdomains if it is in Hosts too. Default: none.
	TrustlessHosts []string

	// Serves reports whether a block may be served, such as node.Node.IsPublished. Other blocks count as missing,
	// inline ones too. It implies NoFetch. Default: all may.
	Serves func(context.Context, cid.Cid) (bool, error)

	// Denylist refuses blocks, paths and names with status 410. Listings leave them out, and an archive is aborted at
	// the first of them. Default: none.
	Denylist Denylist

	// Lend reads the leaves of the local getter without hashing or allocating, such as node.Node.Lend. It must hide
	// the blocks that the getter hides. Default: all blocks come from the getter.
	Lend unixfs.Lender

	// Routing answers the paths below /routing/v1/, except at sites and subdomains. Default: they are not served.
	Routing http.Handler

	// Names finds IPNS records. Nil: none are found.
	Names Names

	// DNS resolves DNSLink. Nil: the system's resolver.
	DNS Resolver

	// RetrievalTimeout is how long a request may wait for content while its client is ready to read. Default 30 s.
	// It starts again while a block is arriving, if the source has a method Received() (finished, unfinished int64).
	RetrievalTimeout time.Duration

	// PauseMax is how long a client may stop reading. Default: RetrievalTimeout if set, else the 12 h that a request
	// may last, so that a paused video can resume.
	PauseMax time.Duration

	// ConcurrencyMax limits concurrent requests; further ones get status 429. Requests of paused clients do not
	// count. Default: ConcurrencyDefault.
	ConcurrencyMax int

	// StreamBlocksMax and StreamSizeMax limit the blocks and bytes of one CAR or TAR response, counting repeated
	// blocks each time. Default 262,144 and 64 GiB. A stream over the limit is aborted.
	StreamBlocksMax int
	StreamSizeMax   int64

	// Metrics registers the boxo gateway's metrics. Nil disables them.
	Metrics prometheus.Registerer

	// Logger receives failed requests. Nil discards them.
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	// The order matters: PauseMax defaults to RetrievalTimeout only if the caller has set that.
	if o.PauseMax <= 0 {
		o.PauseMax = o.RetrievalTimeout
	}
	if o.PauseMax <= 0 {
		o.PauseMax = requestDurationMax
	}
	if o.RetrievalTimeout <= 0 {
		o.RetrievalTimeout = 30 * time.Second
	}

	if o.ConcurrencyMax <= 0 {
		o.ConcurrencyMax = ConcurrencyDefault
	}
	if o.StreamBlocksMax <= 0 {
		o.StreamBlocksMax = 1 << 18
	}
	if o.StreamSizeMax <= 0 {
		o.StreamSizeMax = 64 << 30
	}

	if o.Denylist == nil {
		o.Denylist = allowAll{}
	}
	if o.Metrics == nil {
		o.Metrics = prometheus.NewRegistry()
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return o
}
