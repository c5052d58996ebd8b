package gateway

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/ipfs/go-cid"
)

// Privacy identifies the content that the getters give only to the owner. In doubt its methods report true.
type Privacy interface {
	// IsPrivate reports whether a block is kept from visitors.
	IsPrivate(ctx context.Context, c cid.Cid) bool
	// MayReachPrivate reports whether the DAG below root may have such a block. It fetches nothing.
	MayReachPrivate(ctx context.Context, root cid.Cid) bool
}

// errTurnedPrivate aborts a response that meets a private block after its header has allowed caching.
var errTurnedPrivate = errors.New("the content has become private during the response: try again")

// audience says who may have a response.
type audience int

const (
	undecided audience = iota // the header is not sent, and no private block was read
	ownerOnly
	everyone // the header is sent, and may allow caching
)

// An audit decides whether a cache may keep an answer to the owner. It sees every block that the request reads, and
// before the header leaves, it asks about the DAG that is still to be read. A visitor's request has a nil audit, whose
// methods do nothing.
type audit struct {
	privacy Privacy

	mu       sync.Mutex // guards the following fields
	audience audience
	target   cid.Cid // the furthest block of the path that is known
	streamed bool    // the body has the DAG below target
}

type auditKey struct{}

// withAudit returns r, with an audit in its context if it comes from the owner.
func withAudit(r *http.Request, p Privacy) *http.Request {
	if p == nil || !FromOwner(r.Context()) {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), auditKey{}, &audit{privacy: p}))
}

func auditOf(ctx context.Context) *audit {
	a, _ := ctx.Value(auditKey{}).(*audit)
	return a
}

// read notes a block that was read. It fails if the block must not be sent.
func (a *audit) read(ctx context.Context, c cid.Cid) error {
	if a == nil || !a.privacy.IsPrivate(ctx, c) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.audience == everyone {
		return errTurnedPrivate
	}
	a.audience = ownerOnly
	return nil
}

// reach notes that the path leads to c, which a redirect or a 304 does not read.
func (a *audit) reach(c cid.Cid) { a.aim(c, false) }

// stream notes that the body has the DAG below c.
func (a *audit) stream(c cid.Cid) { a.aim(c, true) }

func (a *audit) aim(c cid.Cid, streamed bool) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.target, a.streamed = c, streamed
}

// seal decides the audience, and forbids caching in the header of a private answer.
func (a *audit) seal(ctx context.Context, header http.Header, status int) {
	if a == nil {
		return
	}
	a.mu.Lock()
	target, streamed := a.target, a.streamed
	a.mu.Unlock()

	check := a.privacy.IsPrivate
	if streamed || status == http.StatusNotModified { // a 304 stands for a body of any format
		check = a.privacy.MayReachPrivate
	}
	private := target.Defined() && check(ctx, target)

	a.mu.Lock()
	defer a.mu.Unlock()
	if !private && a.audience != ownerOnly {
		a.audience = everyone
		return
	}
	a.audience = ownerOnly
	header.Set("Cache-Control", "no-store")
}
