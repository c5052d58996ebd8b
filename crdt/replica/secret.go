package replica

import "github.com/p2pnode/p2pnode/internal/net/ticket"

// HideTickets replaces possible tickets and ticket fragments in text with "p2pdoc…". Tickets
// are secret: use it for errors and logs that quote user input.
func HideTickets(text string) string { return ticket.Document.Hide(text) }

// HoldsTicket reports whether text may contain a ticket.
func HoldsTicket(text string) bool { return HideTickets(text) != text }
