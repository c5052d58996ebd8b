package control

import (
	"context"
	"iter"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// Identity is a node's peer ID and addresses.
type Identity struct {
	ID    string   `json:"id"`
	Addrs []string `json:"addrs"` // multiaddrs with /p2p/ID; empty offline
}

// Status describes a running daemon.
type Status struct {
	ID      string   `json:"id"`
	PID     int      `json:"pid"`
	Version string   `json:"version"`
	Repo    string   `json:"repo"`
	Network string   `json:"network"`
	Gateway string   `json:"gateway,omitempty"` // URL; empty when it is off
	Addrs   []string `json:"addrs"`
	Peers   int      `json:"peers"`
	UpNS    int64    `json:"up_ns"` // since the start, in nanoseconds

	Paths  node.Paths `json:"paths"`  // how the peers are reached
	Relays []string   `json:"relays"` // that hold a reservation for this node

	Reservations []node.Reservation `json:"reservations"` // held at those relays, and refused by others

	Peering []node.PeeringInfo `json:"peering,omitempty"` // the peers that are kept connected

	Limits node.Limits  `json:"limits"`
	Relay  *RelayStatus `json:"relay,omitempty"` // nil if this node is no relay

	// StandIn means a publisher of live folders that serves the repo only until a daemon starts.
	StandIn bool `json:"stand_in,omitempty"`
	// App means an app that has the repo open, and answers only the routes that read.
	App bool `json:"app,omitempty"`

	// Revision is the daemon's [Revision].
	Revision int `json:"revision"`
	// Features names parameters and routes that a script may check for. The list no longer grows: use Revision.
	Features []string `json:"features"`
}

func features() []string {
	return []string{"share", "private-tickets", "internet-tickets", "in-place", "live-shares", "doc-match", "compact-now",
		"doc-formats", "long-values", "doc-save", "workspace-cut"}
}

// Page holds the URL of the daemon's web UI, which contains a secret.
type Page struct {
	URL string `json:"url"`
}

// ID returns the node's peer ID and addresses.
func (c *Client) ID(ctx context.Context) (Identity, error) { return get[Identity](ctx, c, "id", nil) }

// Status returns the daemon's status.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c.Lenient(), "status", nil)
}

// Stop asks the daemon to shut down, without waiting for it to exit.
func (c *Client) Stop(ctx context.Context) error {
	return c.Lenient().command(ctx, "stop", nil)
}

// Page returns a single-use URL of the daemon's web UI.
func (c *Client) Page(ctx context.Context) (Page, error) { return post[Page](ctx, c, "ui", nil) }

// Limits returns the bandwidth limits.
func (c *Client) Limits(ctx context.Context) (node.Limits, error) {
	return get[node.Limits](ctx, c, "limits", nil)
}

// SetLimits changes the bandwidth limits immediately, and returns the new ones.
func (c *Client) SetLimits(ctx context.Context, l node.Limits) (node.Limits, error) {
	return post[node.Limits](ctx, c, "limits", url.Values{
		"up":   {strconv.FormatInt(l.UpBytesPerSec, 10)},
		"down": {strconv.FormatInt(l.DownBytesPerSec, 10)},
	})
}

// Doctor diagnoses the node and yields the findings.
func (c *Client) Doctor(ctx context.Context) iter.Seq2[node.Finding, error] {
	return items[node.Finding](ctx, c, "doctor", nil)
}

// DoctorOf diagnoses content (a CID, path or ticket) or a peer (an ID or multiaddr), and yields each finding as it
// is made.
func (c *Client) DoctorOf(ctx context.Context, about string) iter.Seq2[node.Finding, error] {
	return items[node.Finding](ctx, c, "doctor", url.Values{"about": {about}})
}

func (s *server) id(context.Context, *request) (any, error) {
	return Identity{ID: s.node.ID().String(), Addrs: append([]string{}, s.node.Addrs()...)}, nil
}

func (s *server) status(context.Context, *request) (any, error) {
	st := s.options.Status
	st.ID = s.node.ID().String()
	st.PID = os.Getpid()
	st.Addrs = append([]string{}, s.node.Addrs()...)
	peers := s.node.Peers()
	st.Peers = len(peers)
	st.Paths = node.PathsOf(peers)
	st.Relays = append([]string{}, s.node.Relays()...)
	st.Reservations = append([]node.Reservation{}, s.node.Reservations()...)
	st.Peering = s.node.Peering()
	st.Revision = Revision
	st.Features = features()
	st.UpNS = int64(time.Since(s.started))
	st.Limits, _ = s.node.Limits() // offline there are none
	st.Relay, _ = s.relayStatus()  // most nodes are no relay
	return st, nil
}

// stop answers, and then the process ends.
func (s *server) stop(context.Context, *request) (any, error) {
	if s.options.Stop == nil {
		return nil, &Error{Code: CodeUnreachable, Message: "no daemon is running"}
	}
	s.options.Stop()
	return nil, nil
}

func (s *server) page(context.Context, *request) (any, error) {
	if s.options.Page == nil {
		return nil, &Error{Code: CodeUnreachable, Message: "no daemon is running", Hint: "start the daemon: p2pnode daemon"}
	}
	url, err := s.options.Page()
	return Page{url}, err
}

func (s *server) limits(context.Context, *request) (any, error) {
	return s.node.Limits()
}

// setLimits replaces both limits. A missing parameter means no limit.
func (s *server) setLimits(_ context.Context, r *request) (any, error) {
	l := node.Limits{UpBytesPerSec: r.size("up", 0), DownBytesPerSec: r.size("down", 0)}
	if r.err != nil {
		return nil, r.err
	}
	return l, s.node.SetLimits(l)
}

// doctor streams the findings about the node, or about the content or peer in the parameter about.
func (s *server) doctor(ctx context.Context, r *request) (any, error) {
	findings := s.node.Doctor(ctx)
	if about := r.text("about"); about != "" {
		var err error
		if findings, err = s.node.DoctorOf(ctx, about); err != nil {
			return nil, err
		}
	}
	for f := range findings {
		if err := r.out.item(f); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}
