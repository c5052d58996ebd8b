package env

import (
	"cmp"
	"context"
	"errors"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// IsWritten reports whether a backup or an export that has ended with err is to be kept: it lacks at most attachments.
func IsWritten(err error) bool { return err == nil || errors.Is(err, node.ErrAttachmentsMissing) }

// NameMissing warns of each attachment that a copy, such as "the backup", lacks of a document, or with doc "" of all. It
// returns them. The exit code comes from the copy's own request, whose error has room for only a few names.
func (a *Env) NameMissing(ctx context.Context, b *Backend, subject, doc string) (missing []control.MissingAttachment) {
	for m, err := range b.MissingAttachments(ctx, doc) {
		if err != nil {
			e := control.Explain(err)
			a.Warn("%s may lack attachments: %s; %s", subject, e.Message, cmp.Or(e.Hint, "repeat the command"))
			break
		}

		missing = append(missing, m)
		switch {
		case m.Earlier:
			a.Warn("%s lacks an earlier attachment of %s: %s", subject, Display(m.Doc), m.Root)
		case m.Path == "":
			a.Warn("%s lacks an attachment of %s, which this node cannot read in full: %s", subject, Display(m.Doc), m.Root)
		default:
			a.Warn("%s lacks the attachment %s of %s: %s", subject, Display(m.Path), Display(m.Doc), Display(cmp.Or(m.Name, m.Root)))
		}
	}
	return missing
}
