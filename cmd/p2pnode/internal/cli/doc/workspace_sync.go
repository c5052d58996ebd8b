package doc

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func workspaceCatchUpCommand(a *app) *cobra.Command {
	var timeout env.DurationFlag
	cmd := a.docAt(env.Writes(), "catch-up WORKSPACE", "Wait until this node has all that the reachable members and keepers have", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.CatchUpWorkspace(cmd.Context(), args[0], time.Duration(timeout)))
		})
	cmd.Long = "Dial the members and keepers, and wait until this node has the documents and edits of those that\n" +
		"answer, without attachments. The command fails if none answers."
	cmd.Flags().Var(&timeout, "timeout", "give up after this long, such as 30s")
	return cmd
}

// notePeers tells how sync goes with each device. Scripts compare the output of a status, so this is no part of it.
func (a *app) notePeers(peers []control.SyncPeer) {
	for _, p := range peers {
		kind, contact, behind := "member", "online", "up to date"
		if p.Keeper {
			kind = "keeper"
		}
		who := p.Peer
		if p.Name != "" {
			who += " (" + env.Display(p.Name) + ")"
		}
		if !p.Online && p.LastContact.IsZero() {
			contact = "no contact yet"
		} else if !p.Online {
			contact = "last contact " + p.LastContact.Local().Format(time.DateTime)
		}
		if p.Behind > 0 {
			behind = "behind in " + env.Count(p.Behind, "document")
		}

		a.Note("%s %s: %s, %s", kind, who, contact, behind)
		if p.Problem != nil {
			a.Note("  %s; %s", env.Display(p.Problem.Message), env.Display(p.Problem.Remedy))
		}
	}
}
