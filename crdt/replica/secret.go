package replica

import "github.com/p2pnode/p2pnode/internal/ticket"

// HideTickets is a text in which what may be a ticket, or part of one, is replaced by "p2pdoc…": for errors and
// logs that quote what somebody has typed. A ticket holds a secret.
func HideTickets(text string) string { return ticket.Document.Hide(text) }

// HoldsTicket tells whether a text is, or has in it, what may be a ticket.
func HoldsTicket(text string) bool { return HideTickets(text) != text }
