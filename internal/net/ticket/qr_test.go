package ticket

import "testing"

func TestForQR(t *testing.T) {
	const link = "https://files.example.org/s/key/"
	for text, want := range map[string]string{"p2pgeta7": "P2PGETA7", link: link} {
		if got := ForQR(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
