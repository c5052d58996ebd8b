package env

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/control"
)

const (
	// gatheringsMax is how many documents have their attachments fetched at once. A search for absent members takes seconds.
	gatheringsMax = 16
	// fruitlessMax is the number of documents in a row without a new attachment after which the rest are only listed.
	fruitlessMax = 64
)

// MissingAttachment is an attachment that a copy of its document lacks.
type MissingAttachment struct {
	Doc string `json:"doc"` // its name or ID
	control.Attachment
}

// GatherAttachments fetches the attachments of documents that are about to be copied, as far as the node is online, and returns
// those that are still missing. A keeper fetches none, since its quota decides what it stores.
func GatherAttachments(ctx context.Context, b *Backend, docs ...string) ([]MissingAttachment, error) {
	missing := make([][]MissingAttachment, len(docs))
	var gatherings errgroup.Group
	gatherings.SetLimit(gatheringsMax)
	var fruitless atomic.Int32
	for _, i := range rand.Perm(len(docs)) { // so that lost attachments starve no others
		gatherings.Go(func() (err error) {
			missing[i], err = missingAttachments(ctx, b, docs[i])
			before := len(missing[i])
			if before == 0 || !b.Online || fruitless.Load() >= fruitlessMax {
				return err
			}

			_ = b.FetchAttachments(ctx, docs[i], 0) // the list names what has failed
			missing[i], err = missingAttachments(ctx, b, docs[i])
			if len(missing[i]) < before {
				fruitless.Store(0)
			} else {
				fruitless.Add(1)
			}
			return err
		})
	}
	err := gatherings.Wait()
	return slices.Concat(missing...), err
}

func missingAttachments(ctx context.Context, b *Backend, doc string) (missing []MissingAttachment, _ error) {
	list, err := b.Attachments(ctx, doc)
	if err != nil {
		return nil, fmt.Errorf("list the attachments of %s: %w", Display(doc), err)
	}
	for _, x := range list.Attachments {
		if !x.Stored && !list.Keeper {
			missing = append(missing, MissingAttachment{doc, x})
		}
	}
	return missing, nil
}

// ReportMissing names the attachments that a copy, such as "the backup", lacks. It returns an error with CodePartial unless they
// are all earlier values: nobody could replace a lost one of those, so every later copy would fail too.
func (a *Env) ReportMissing(subject string, missing []MissingAttachment) error {
	shown := 0
	for _, m := range missing {
		if m.Path == "" {
			a.Warn("%s lacks an earlier attachment of %s: %s", subject, Display(m.Doc), m.Root)
			continue
		}
		shown++
		a.Warn("%s lacks the attachment %s of %s: %s", subject, Display(m.Path), Display(m.Doc), Display(cmp.Or(m.Name, m.Root)))
	}
	if shown == 0 {
		return nil
	}
	return &control.Error{Code: control.CodePartial, Retryable: true,
		Message: fmt.Sprintf("%s is written, but lacks %s that this node does not have", subject, Count(shown, "attachment")),
		Hint:    "repeat the command while the daemon runs and a member or keeper with the files is online; if one is lost, remove its value"}
}
