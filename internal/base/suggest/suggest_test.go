package suggest

import "testing"

func TestNearest(t *testing.T) {
	names := []string{"listen", "relay", "delay"}
	for _, c := range []struct {
		name, want string
		edits      int
	}{
		{"delay", "delay", 0}, {"lsten", "listen", 1}, {"relays", "relay", 1},
		{"belay", "relay", 1}, {"litsen", "listen", 2}, {"", "relay", 5},
	} {
		if got, edits := Nearest(c.name, names); got != c.want || edits != c.edits {
			t.Errorf("Nearest(%q) = %q, %d; want %q, %d", c.name, got, edits, c.want, c.edits)
		}
	}
	if got, _ := Nearest("relay", nil); got != "" {
		t.Errorf("found %q among no names", got)
	}
}
