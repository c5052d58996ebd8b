package textfile

import "testing"

func TestDecode(t *testing.T) {
	for saved, want := range map[string]string{
		"": "", "\ufeffa\r\n\ufeffb": "a\r\nb", "a\rb\r": "a\nb\n", "Icon[\r]\n": "Icon[\r]\n", "\ufeff\xe9": "\xe9",
		"\xff\xfe\xe9\x00\r\x00": "é\n", "\xfe\xff\xfe\xff\x00\xe9": "é",
	} {
		if got := string(Decode([]byte(saved))); got != want {
			t.Errorf("%q gives %q, want %q", saved, got, want)
		}
	}
	if Check("é") != nil || Check("\xe9") == nil || Check("a\x00") == nil {
		t.Error("Check takes one encoding for another")
	}
}
