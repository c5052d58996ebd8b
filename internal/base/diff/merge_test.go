package diff

import "testing"

func TestMerge(t *testing.T) {
	for name, test := range map[string]struct{ base, a, b, want string }{
		"apart":             {"milk\nbread\n", "oat milk\nbread\n", "milk\nbread\ntea\n", "oat milk\nbread\ntea\n"},
		"before a word":     {"it is old", "it is new", "it is very old", "it is very new"},
		"the same change":   {"a\nb\nc\n", "x\nb\nc\n", "x\nb\ny\n", "x\nb\ny\n"},
		"a line and more":   {"milk\n", "milk\ntea\n", "milk\ntea\neggs\n", "milk\ntea\neggs\n"},
		"inside a deletion": {"one\ntwo\nthree\nfour\n", "one\nfour\n", "one\ntwo\nnew\nthree\nfour\n", "one\nnew\nfour\n"},
		"no spaces":         {"今日は晴れです", "明日は晴れでした", "今日は雨です", "明日は雨でした"},
	} {
		for _, got := range []string{Merge(test.base, test.a, test.b), Merge(test.base, test.b, test.a)} {
			if got != test.want {
				t.Errorf("%s: merged into %q, want %q", name, got, test.want)
			}
		}
	}
	if got, want := Merge("tea\n", "tea\nmilk\n", "tea\nmilk rolls\n"), "tea\nmilk\nmilk rolls\n"; got != want {
		t.Errorf("similar lines merged into %q, want %q", got, want)
	}
}

func TestApplyCutsPositions(t *testing.T) {
	if got := Apply("abc", []Edit{{-5, 1, "x"}, {2, 0, "y"}, {9, 99, "z"}}); got != "xbycz" {
		t.Errorf("got %q", got)
	}
}
