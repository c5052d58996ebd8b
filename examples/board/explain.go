package main

import (
	"context"
	"errors"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// explain words an error for the page's user, with a next step that the page offers. The page says before it what has
// failed, as in "You have not left: ".
func explain(err error) string {
	_, unsent := errors.AsType[*app.UnsentError](err)
	switch {
	case errors.Is(err, app.ErrRemoved):
		return "you were removed from this workspace; ask for a new ticket, and paste it under Join…"
	case errors.Is(err, app.ErrHeld):
		return "this board is read-only until the workspace's creator has confirmed a change of members"
	case errors.Is(err, app.ErrOffline):
		return "you are offline; switch to Online, and try again"
	case errors.Is(err, app.ErrTicket), errors.Is(err, app.ErrNoWorkspace):
		return "that is not a ticket from Invite; copy all of it, and paste it again"
	case errors.Is(err, app.ErrRedeemed):
		return "this ticket is used or has expired; ask for a new one"
	case errors.Is(err, app.ErrRecoveryKey):
		return "that is not this workspace's recovery key; copy all of it, and paste it again"
	case errors.Is(err, app.ErrUnreachable), errors.Is(err, context.DeadlineExceeded):
		return "no other member answers; try again when one is online"
	case errors.Is(err, app.ErrNoWriter):
		return "no member who can edit is online to take your request; try again when one is"
	case unsent:
		return "only you have some attachments, or edits of a board in the trash; restore that board or wait for Synced, and try again"
	}
	return err.Error()
}
