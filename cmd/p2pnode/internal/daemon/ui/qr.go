package ui

import (
	"context"
	"fmt"
	"strings"

	"rsc.io/qr"
)

type picture struct {
	PNG []byte `json:"png"`
}

// qrCode draws a ticket or a web link. Both are read in either case, and capitals make a smaller code.
func qrCode(_ context.Context, in struct{ Ticket string }) (picture, error) {
	code, err := qr.Encode(strings.ToUpper(in.Ticket), qr.L)
	if err != nil {
		return picture{}, fmt.Errorf("draw QR code: %w", err)
	}
	return picture{code.PNG()}, nil
}
