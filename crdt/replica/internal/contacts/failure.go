package contacts

import (
	"cmp"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

// messageSizeMax bounds the message of a failure, in bytes.
const messageSizeMax = 400

// Cause is the kind of a failure, in one word. Package replica exports and documents the causes.
type Cause string

// The causes.
const (
	Unreachable Cause = "unreachable"
	Silent      Cause = "silent"
	Full        Cause = "full"
	Refused     Cause = "refused"
	Failed      Cause = "failed"
)

// Failure is an error with its remedy.
type Failure struct {
	Cause   Cause       `json:"cause"`
	Message string      `json:"message"`
	Remedy  string      `json:"remedy"`
	Time    time.Time   `json:"time"`
	Doc     commit.ID   `json:"doc,omitzero"`     // zero if the device has not answered
	Refusal keep.Status `json:"refusal,omitzero"` // OK unless a keeper has refused
}

func newFailure(cause Cause, message, remedy string) *Failure {
	message = strings.ToValidUTF8(message[:min(len(message), messageSizeMax)], "")
	return &Failure{Cause: cause, Message: message, Remedy: remedy, Time: time.Now()}
}

// Unreached notes that a dial has failed.
func (b *Book) Unreached(device commit.Author, err error) {
	f := newFailure(Unreachable, "the device "+dialerr.Of(err).Words(), "check that it is running and online; to test the way to it: p2pnode doctor "+roster.Peer(device).String())
	b.change(device, func(r *Record) { r.Lost = f })
}

// Unanswered notes that a connected device has not answered a comparison.
func (b *Book) Unanswered(device commit.Author) {
	f := newFailure(Silent, "the device is connected, but does not answer", "check that its sync is on; on a daemon: p2pnode doc sync on")
	b.change(device, func(r *Record) { r.Lost = f })
}

// PullFailed notes that a document has not arrived from a device that answers. A keeper's refusal is the worse news, and stays.
func (b *Book) PullFailed(device commit.Author, doc commit.ID, err error) {
	f := newFailure(Failed, err.Error(), "sync tries again by itself; if the error stays, run p2pnode doctor on both devices, and update the older one")
	f.Doc = doc
	if errno.Is(err, errno.DiskFull) {
		f.Remedy = "free some space on this device"
	}
	b.change(device, func(r *Record) {
		if r.Stuck == nil || r.Stuck.Cause == Failed {
			r.Stuck = f
		}
	})
}

// Pulled notes that a pull has succeeded.
func (b *Book) Pulled(device commit.Author, doc commit.ID) {
	b.change(device, func(r *Record) {
		r.meet()
		if r.Stuck != nil && r.Stuck.Cause == Failed && r.Stuck.Doc == doc {
			r.Stuck = nil
		}
	})
}

// Refused notes that a keeper has refused a document. It logs a new reason, but not each further document.
func (b *Book) Refused(keeper commit.Author, doc commit.ID, status keep.Status, message, remedy string) {
	cause := Refused
	if status == keep.OwnerQuota || status == keep.TotalQuota {
		cause = Full
	}
	f := newFailure(cause, message, remedy)
	f.Doc, f.Refusal = doc, status

	isNew := false
	b.change(keeper, func(r *Record) {
		r.meet()
		isNew = r.Stuck == nil || r.Stuck.Refusal != status
		r.Stuck = f
	})
	if isNew {
		b.log.Warn("a keeper refuses this device's work", "keeper", roster.Peer(keeper), "doc", doc, "err", message, "remedy", remedy)
	}
}

// Unstick ends a device's failure if it is about this document.
func (b *Book) Unstick(device commit.Author, doc commit.ID) {
	b.change(device, func(r *Record) {
		if r.Stuck != nil && r.Stuck.Doc == doc {
			r.Stuck = nil
		}
	})
}

// Failure returns the failure that matters most, or nil. While a device does not answer, no other can be mended.
func (r Record) Failure() *Failure { return cmp.Or(r.Lost, r.Stuck) }
