package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
)

func (s *server) id(context.Context, *params, *stream) (any, error) {
	return Identity{ID: s.node.ID().String(), Addrs: append([]string{}, s.node.Addrs()...)}, nil
}

func (s *server) status(context.Context, *params, *stream) (any, error) {
	st := s.options.Status
	st.ID, st.PID = s.node.ID().String(), os.Getpid()
	st.Addrs = append([]string{}, s.node.Addrs()...)
	peers := s.node.Peers()
	st.Peers, st.Paths = len(peers), node.PathsOf(peers)
	st.Relays = append([]string{}, s.node.Relays()...)
	st.Reservations = append([]node.Reservation{}, s.node.Reservations()...)
	st.Features = featureNames()
	st.UpNS = int64(time.Since(s.started))
	st.Limits, _ = s.node.Limits() // offline there are none
	st.Relay, _ = s.relayStatus()  // most nodes are no relay
	return st, nil
}

func (s *server) limits(context.Context, *params, *stream) (any, error) {
	return result(s.node.Limits())
}

// setLimits changes both limits, of which a missing one is none.
func (s *server) setLimits(_ context.Context, p *params, _ *stream) (any, error) {
	l := node.Limits{UpBytesPerSec: p.size("up", 0), DownBytesPerSec: p.size("down", 0)}
	if p.err != nil {
		return nil, p.err
	}
	return result(l, s.node.SetLimits(l))
}

// stop answers, and then the process ends.
func (s *server) stop(context.Context, *params, *stream) (any, error) {
	if s.options.Stop == nil {
		return nil, &Error{Code: CodeUnreachable, Message: "no daemon is running"}
	}
	s.options.Stop()
	return nil, nil
}

func (s *server) page(context.Context, *params, *stream) (any, error) {
	if s.options.Page == nil {
		return nil, &Error{Code: CodeUnreachable, Message: "no daemon is running", Hint: "start the daemon: p2pnode daemon"}
	}
	url, err := s.options.Page()
	return result(Page{url}, err)
}

func (s *server) stat(context.Context, *params, *stream) (any, error) {
	return statOf(s.node.Stats()), nil
}

func (s *server) peers(context.Context, *params, *stream) (any, error) {
	return Peers{Peers: append([]node.PeerInfo{}, s.node.Peers()...)}, nil
}

func (s *server) connect(ctx context.Context, p *params, _ *stream) (any, error) {
	err := s.node.Connect(ctx, p.text("addr"))
	if err == nil || is(node.ErrAddress, node.ErrOffline, node.ErrBanned)(err) {
		return nil, err
	}
	// However many ways of dialing there were, and whatever each failed with.
	return nil, &Error{Code: CodeGeneral, Message: err.Error(), Retryable: true, cause: err,
		Hint: cmp.Or(remedy(err), "the peer may be offline, behind a firewall, or in a network with a different name or key")}
}

// scores tells of one peer, or of all of which there is something to tell.
func (s *server) scores(_ context.Context, p *params, _ *stream) (any, error) {
	if p.text("peer") == "" {
		return Scores{Peers: append([]node.PeerScore{}, s.node.PeerScores()...)}, nil
	}
	id := p.peer()
	if p.err != nil {
		return nil, p.err
	}
	return Scores{Peers: []node.PeerScore{s.node.PeerScore(id)}}, nil
}

func (s *server) ban(ctx context.Context, p *params, _ *stream) (any, error) {
	id := p.peer()
	if p.err != nil {
		return nil, p.err
	}
	return nil, s.node.BanPeer(ctx, id)
}

func (s *server) allow(ctx context.Context, p *params, _ *stream) (any, error) {
	id := p.peer()
	if p.err != nil {
		return nil, p.err
	}
	return nil, s.node.AllowPeer(ctx, id)
}

// doctor sends what it finds, one after the other: of the node, or of what the parameter names.
func (s *server) doctor(ctx context.Context, p *params, out *stream) (any, error) {
	findings := s.node.Doctor(ctx)
	if about := p.text("about"); about != "" {
		var err error
		if findings, err = s.node.DoctorOf(ctx, about); err != nil {
			return nil, err
		}
	}
	for f := range findings {
		if err := out.item(f); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// find sends providers as they are found.
func (s *server) find(ctx context.Context, p *params, out *stream) (any, error) {
	c := p.cid()
	if p.err != nil {
		return nil, p.err
	}
	for ai, err := range s.node.FindProviders(ctx, c) {
		if e := Explain(err); e != nil && e.Code == CodeGeneral {
			e.Retryable, e.Hint = true, "to list connections: p2pnode peers ls; to join a network: p2pnode peers connect MULTIADDR"
			return nil, e
		}
		if err != nil {
			return nil, err
		}
		x := Provider{ID: ai.ID.String(), Addrs: []string{}}
		for _, a := range ai.Addrs {
			x.Addrs = append(x.Addrs, a.String())
		}
		if err := out.item(x); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) provide(ctx context.Context, p *params, _ *stream) (any, error) {
	c := p.cid()
	if p.err != nil {
		return nil, p.err
	}
	return nil, needsLocal(s.node.Provide(ctx, c))
}

// needsLocal replaces the hint for missing content in a route that does not fetch.
func needsLocal(err error) error {
	if !errors.Is(err, block.ErrNotFound) {
		return err
	}
	e := Explain(err)
	e.Hint = "the content is not in this repo; to fetch it: p2pnode pin add CID"
	return e
}

func (s *server) offer(ctx context.Context, p *params, _ *stream) (any, error) {
	c := p.cid()
	to := p.peer()
	if p.err != nil {
		return nil, p.err
	}
	return nil, needsLocal(s.node.Offer(ctx, to, c))
}

// offers sends what was offered, and what is if follow is set.
func (s *server) offers(ctx context.Context, p *params, out *stream) (any, error) {
	follow := p.flag("follow")
	if p.err != nil {
		return nil, p.err
	}
	for o := range s.node.Offers(ctx, follow) {
		if err := out.item(Offer{CID: o.Root.String(), Size: o.Size, Peer: o.From.String()}); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// verify reads every block and sends what is wrong.
func (s *server) verify(ctx context.Context, _ *params, out *stream) (any, error) {
	return result(s.node.Verify(ctx, node.VerifyOptions{Problem: func(v node.VerifyProblem) {
		_ = out.item(v) // a client that is gone has cancelled ctx
	}}))
}

// carImport stores the blocks of an archive and pins its roots.
func (s *server) carImport(ctx context.Context, p *params, r *http.Request, _ *stream) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	roots, err := s.node.ImportCAR(ctx, r.Body)
	if err != nil {
		return nil, err
	}
	answer := imported{Roots: rootsOf(roots).Roots}
	for _, c := range roots {
		if node.CanBePinned(c) {
			answer.Pinned++
		}
	}
	return answer, nil
}

// backup sends a copy of the repo.
func (s *server) backup(ctx context.Context, p *params, w *dataWriter) error {
	var have []node.SavedSegment
	if text := p.text("have"); text != "" {
		if err := json.Unmarshal([]byte(text), &have); err != nil {
			p.refuse("have", err)
		}
	}
	if p.err != nil {
		return p.err
	}
	return s.node.Backup(ctx, w, have)
}
