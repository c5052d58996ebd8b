package ticket

import "strings"

// ForQR returns the text of a QR code. A ticket gets capitals, which make a smaller code. A web link stays as it is,
// since a proxy may match its path by case.
func ForQR(text string) string {
	if strings.Contains(text, "://") {
		return text
	}
	return strings.ToUpper(text)
}
