package ui

import (
	"context"
	"fmt"

	"rsc.io/qr"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

type picture struct {
	PNG []byte `json:"png"`
}

// qrCode draws a ticket or a web link.
func qrCode(_ context.Context, in struct{ Ticket string }) (picture, error) {
	code, err := qr.Encode(ticket.ForQR(in.Ticket), qr.L)
	if err != nil {
		return picture{}, fmt.Errorf("draw QR code: %w", err)
	}
	return picture{code.PNG()}, nil
}
