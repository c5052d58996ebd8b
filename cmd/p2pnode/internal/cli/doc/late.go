package doc

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// noteLateWork tells of the edits that have turned up after their author's removal, and how to discard them.
func (a *app) noteLateWork(late []control.LateWork) {
	for _, w := range late {
		revoke := "doc revoke " + w.Doc.ID
		if w.Workspace != "" {
			revoke = "workspace revoke " + w.Workspace
		}
		remedy := "repeat the removal of its inviter with --cut"
		if len(w.Cut) > 0 {
			remedy = fmt.Sprintf("p2pnode %s %s --device --cut %s", revoke, w.Device, strings.Join(w.Cut, " --cut "))
		}
		a.Note("%s has late work: %s by %s, which %s had accepted before hearing of its removal or demotion; to discard that: %s",
			cmp.Or(w.Doc.Name, w.Doc.ID), env.Count(w.Edits, "edit"), w.Device, strings.Join(w.By, ", "), remedy)
	}
}
