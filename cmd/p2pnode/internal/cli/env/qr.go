package env

import (
	"strings"

	"golang.org/x/term"
	"rsc.io/qr"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// qrMargin is the white border around a code, in modules.
const qrMargin = 2

// qrCode draws text as a QR code, for a terminal of that many columns. It is empty if there is no room.
func qrCode(text string, columns int) string {
	code, err := qr.Encode(ticket.ForQR(text), qr.L)
	if err != nil || code.Size+2*qrMargin > columns {
		return ""
	}
	var b strings.Builder
	for y := -qrMargin; y < code.Size+qrMargin; y += 2 {
		b.WriteString("\x1b[30;107m") // black on white, whatever the terminal has
		for x := -qrMargin; x < code.Size+qrMargin; x++ {
			switch upper, lower := code.Black(x, y), code.Black(x, y+1); {
			case upper && lower:
				b.WriteRune('█')
			case upper:
				b.WriteRune('▀')
			case lower:
				b.WriteRune('▄')
			default:
				b.WriteRune(' ')
			}
		}
		b.WriteString("\x1b[0m\n")
	}
	return b.String()
}

// PrintQR shows a ticket to a phone, if standard error is a terminal that is wide enough.
func (a *Env) PrintQR(text string) {
	if a.Quiet || a.JSON || !a.canDraw() {
		return
	}
	f := terminalOf(a.Stderr)
	if columns, _, err := term.GetSize(int(f.Fd())); err == nil {
		f.WriteString(qrCode(text, columns)) // a failure is ignored, since the text is printed too
	}
}
