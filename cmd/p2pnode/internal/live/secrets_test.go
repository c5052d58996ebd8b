package live

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const keyText = "-----BEGIN PRIVATE KEY-----\n"

func TestLaterVersionsLeaveOutSecrets(t *testing.T) {
	s := newSource(t, "notes", ".env")
	s.wantPaths("notes")

	s.write("d/.git/config", "password")
	s.write("d/deploy", keyText)
	s.write("d/page", "")
	s.wantPaths("d/page notes")

	s.write("notes", keyText)
	s.wantNoVersion()
	s.write("d/deploy", "no key any more")
	s.wantVersion(counts{files: 3, hashed: 1})

	s.options.Watch.Ignore.Exclude = []string{"!.env", "!notes"}
	s.restart()
	s.wantVersion(counts{files: 4, hashed: 2})
}

func TestPublishedSecretsStay(t *testing.T) {
	s := newSource(t, "page", ".env", ".git/config")
	s.write("deploy", keyText)
	s.options.Watch.Ignore.Exclude = []string{"!*"}
	s.restart()
	s.wantVersion(counts{files: 4, hashed: 4})

	// The share now has no rule for them, like one of an earlier release.
	var warnings strings.Builder
	s.options.Warn = func(format string, args ...any) { fmt.Fprintf(&warnings, format+"\n", args...) }
	s.options.Watch.Ignore.Exclude, s.options.ResetExcludes = nil, true
	must.Do(os.Remove(s.indexFile))
	s.restart()
	s.write(".env.local", "new")
	s.wantPaths(".env .git/config deploy page")
	if got := strings.Count(warnings.String(), "still sharing"); got != 3 {
		t.Errorf("%d of 3 secrets are named in:\n%s", got, &warnings)
	}

	// A changed password must not follow the old one.
	s.write(".env", "a new password")
	s.write(".git/config", "a new token")
	s.write(".git/ORIG_HEAD", "a new commit")
	s.wantNoVersion()

	s.options.Watch.Ignore.Exclude = []string{"deploy"}
	s.restart()
	s.wantPaths(".env .git/config page")

	s.options.Watch.Ignore.Exclude = []string{"!.env"}
	s.restart()
	s.wantVersion(counts{files: 3, hashed: 1})

	s.options.Watch.Ignore.Exclude = []string{"config"}
	s.restart()
	s.wantPaths(".env page")
}

// Without a copy of the published bytes, a version that kept them could not be fetched.
func TestPublishedSecretsInPlaceLeaveTheShare(t *testing.T) {
	s := newSource(t, "a", "b", "c", "d", "notes", ".env", ".git/config")
	s.options.Add.InPlace, s.options.Watch.Ignore.Exclude = true, []string{"!*"}
	s.restart()
	s.wantVersion(counts{files: 7, hashed: 7})

	var warnings strings.Builder
	s.options.Warn = func(format string, args ...any) { fmt.Fprintf(&warnings, format+"\n", args...) }
	s.options.Watch.Ignore.Exclude, s.options.ResetExcludes = nil, true
	s.restart()
	s.write(".env", "a new password")
	s.write("notes", keyText)
	s.wantPaths("a b c d")
	if got := strings.Count(warnings.String(), "no longer sharing"); got != 3 {
		t.Errorf("%d of 3 secrets are named in:\n%s", got, &warnings)
	}

	s.options.Watch.Ignore.Exclude = []string{"!.env"}
	s.restart()
	s.wantPaths(".env a b c d")
}

func TestChangeOfANeededModeIsAVersion(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes")
	}
	s := newSource(t, "d/tool")
	must.Do(os.Chmod(s.path("d"), 0o755))
	plain := s.wantVersion(counts{files: 1, hashed: 1})

	must.Do(os.Chmod(s.path("d"), 0o700))
	private := s.wantVersion(counts{files: 1})
	must.Do(os.Chmod(s.path("d/tool"), 0o755))
	program := s.wantVersion(counts{files: 1, hashed: 1})
	if plain.Cid == private.Cid || private.Cid == program.Cid {
		t.Errorf("the versions are %s, %s and %s", plain.Cid, private.Cid, program.Cid)
	}
}
