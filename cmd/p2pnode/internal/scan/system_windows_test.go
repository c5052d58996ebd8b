package scan

import "testing"

func TestBaseNameOfARoot(t *testing.T) {
	for path, want := range map[string]string{`E:\`: "E", `E:\a`: "a", `\\?\E:\`: "E", `\\nas\photos`: "photos", `\\nas\photos\`: "photos", `\\nas\photos\a`: "a"} {
		if got := BaseName(path); got != want {
			t.Errorf("%s is called %q, want %q", path, got, want)
		}
	}
}
