package version

import (
	"os"
	"regexp"
	"testing"
)

func TestVersion(t *testing.T) {
	if v := Current().Version; !regexp.MustCompile(`^v\d+\.\d+\.\d+`).MatchString(v) {
		t.Errorf("this build has the version %q", v)
	}
	log, err := os.ReadFile("../../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if newest := regexp.MustCompile(`(?m)^## v?(\d+\.\d+\.\d+)`).FindSubmatch(log); newest != nil && string(newest[1]) != release {
		t.Errorf("release is %s, but the newest in CHANGELOG.md is %s", release, newest[1])
	}
}
