package exchange

import (
	"context"
	"fmt"
	"strings"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

// Phase is the stage at which a fetch failed.
type Phase = fetch.Phase

// The phases.
const (
	PhaseNoPeers     = fetch.PhaseNoPeers
	PhaseNoProviders = fetch.PhaseNoProviders
	PhaseUndialable  = fetch.PhaseUndialable
	PhaseRefused     = fetch.PhaseRefused
	PhaseStalled     = fetch.PhaseStalled
)

// Reason holds the phase of a failed fetch, and the counts of its providers and requests.
type Reason = fetch.Reason

// NotFoundError describes a failed fetch and the attempts that were made. It matches [block.ErrNotFound].
type NotFoundError struct {
	Cid    cid.Cid
	Reason Reason
	Alone  bool           // no peer was connected
	Search error          // the last provider search's error, if Alone
	Own    []ma.Multiaddr // local addresses, which show whether this node is behind NAT too

	web error // the last failure at an HTTP provider
}

// Phase returns the stage at which the fetch failed, for display.
func (e *NotFoundError) Phase() string { return string(e.Reason.Phase) }

// Providers returns the number of providers found.
func (e *NotFoundError) Providers() int { return e.Reason.Providers }

// Undialable returns the number of unreachable providers.
func (e *NotFoundError) Undialable() int { return e.Reason.Undialable }

// Private reports whether a provider was unreachable behind NAT: it has only private addresses
// and no relay reservation.
func (e *NotFoundError) Private() bool { return e.cause() == dialerr.Router }

// cause returns why the first provider that was found could not be reached.
func (e *NotFoundError) cause() dialerr.Cause { return dialerr.Of(e.Reason.DialErr) }

func (e *NotFoundError) Error() string {
	// Name the most specific cause: an HTTP provider's failure, a node without peers, or else the search's last phase.
	what := string(e.Reason.Phase)
	switch {
	case e.onlyWeb():
		what = e.web.Error()
	case e.Alone && !e.namesProvider():
		what = "no peer is connected"
		if c := dialerr.Of(e.Search).From(e.Own); c != dialerr.Unknown {
			what = "no peer is connected: the bootstrap peer " + c.Words()
		}
	case e.Reason.Phase == PhaseNoProviders:
		what = "no providers found"
	case e.Reason.Phase == PhaseUndialable:
		what = "the only peer that has it "
		if n := e.Reason.Undialable; n > 1 {
			what = fmt.Sprintf("none of %d providers is reachable; the first ", n)
		}
		what += e.dialFailure()
	case e.Reason.Phase == PhaseRefused:
		what = plural(e.Reason.Providers, "provider") + " found, none of which has it"
		if e.Reason.DialErr != nil {
			what = fmt.Sprintf("%s found; those reached lack it, and another %s", plural(e.Reason.Providers, "provider"), e.dialFailure())
		}
	case e.Reason.Phase == PhaseStalled:
		what = fmt.Sprintf("stalled: %s, %d not reached", plural(e.Reason.Providers, "provider"), e.Reason.Undialable)
	}

	if e.web != nil && !e.onlyWeb() {
		what += "; " + e.web.Error()
	}
	return fmt.Sprintf("fetch %s: %s (%s asked)", e.Cid, what, plural(e.Reason.Asked, "peer"))
}

// onlyWeb reports whether the only providers found were HTTP providers.
func (e *NotFoundError) onlyWeb() bool { return e.web != nil && e.Reason.Providers == 0 }

// namesProvider reports whether the failed dial of a provider says more than that no peer is connected.
func (e *NotFoundError) namesProvider() bool {
	if e.Reason.Phase != PhaseUndialable {
		return false
	}
	switch e.cause() {
	case dialerr.Router, dialerr.Limited:
		return true
	case dialerr.Unknown:
		return false
	}
	return dialerr.Of(e.Search) == dialerr.Unknown
}

// dialFailure describes why a provider was not reached, as the predicate of a sentence.
func (e *NotFoundError) dialFailure() string {
	c := e.cause().From(e.Own)
	if c == dialerr.Unknown && e.Reason.DialErr != nil {
		return "was not reached: " + firstLine(e.Reason.DialErr)
	}
	return c.Describe(e.Reason.DialErr)
}

// Remedy returns advice for the user, or "" if there is none.
func (e *NotFoundError) Remedy() string {
	switch {
	case e.onlyWeb():
		return "try again later; to list the providers: p2pnode find CID"
	case e.namesProvider():
		return e.cause().From(e.Own).Remedy()
	case e.Alone && dialerr.Of(e.Search).DialRemedy() != "":
		return dialerr.Of(e.Search).From(e.Own).DialRemedy()
	case e.Alone:
		return "join a network with p2pnode peers connect MULTIADDR, or run p2pnode doctor"
	case e.Reason.Phase == PhaseNoProviders:
		return "check that a provider is online and in the same network (p2pnode status on both nodes), or dial it with p2pnode peers connect MULTIADDR"
	case e.Reason.DialErr != nil:
		return e.cause().From(e.Own).Remedy()
	}
	return ""
}

// firstLine cuts off the list of addresses that follows the first line of a dial error.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

func plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// Unwrap makes errors.Is(err, block.ErrNotFound) true.
func (e *NotFoundError) Unwrap() error { return block.ErrNotFound }

// NotFound satisfies the interface by which the IPFS libraries recognise a
// missing block.
func (e *NotFoundError) NotFound() bool { return true }

// TimeoutError means that a fetch passed its deadline, and names the step it was in. It matches
// [context.DeadlineExceeded].
type TimeoutError struct {
	Cid  cid.Cid
	Step string // "fetching", "asking", "searching" or "connecting"

	web error // the last failure at an HTTP provider
}

// Phase returns Step.
func (e *TimeoutError) Phase() string { return e.Step }

func (e *TimeoutError) Error() string {
	if e.web != nil {
		return fmt.Sprintf("fetch %s: out of time: %v", e.Cid, e.web)
	}
	return fmt.Sprintf("fetch %s: out of time while %s", e.Cid, e.Step)
}

// Unwrap makes errors.Is(err, context.DeadlineExceeded) true.
func (e *TimeoutError) Unwrap() error { return context.DeadlineExceeded }
