//go:build unix

package manual

import (
	"regexp"
	"strings"
	"testing"
)

// runPrivateGuide runs all commands of the guide in one shell, with the program in bin.
func runPrivateGuide(t *testing.T, bin string) {
	script := strings.Join(blocks(read(t, "docs/guides/private-documents.md"), "sh"), "")
	script = strings.ReplaceAll(script, "--network tour --listen /ip4/127.0.0.1/tcp/0", "") // the machine has its own address
	if regexp.MustCompile(`--(internet|port-mapping|network|bootstrap|via|listen)`).MatchString(script) {
		t.Fatalf("the guide could leave loopback:\n%s", script)
	}
	const later = "p2pnode --repo bob doc cat notes /boarding" // the guide says "a moment later"
	script = strings.Replace(script, later, "until "+later+"; do sleep 0.1; done", 1)

	said, err := runScript(newShell(t, bin), script+"wait\n") // for the daemons that it has stopped
	// Carol reads the same before and after her removal. The phone and the new machine see the surprise.
	want := `(?s)(\{"days":3,"title":"Trip"\}.*){2}"surprise":"cake".*Seat 12A.*this device now owns.*"hotel":"booked","surprise":"cake"`
	if err != nil || !regexp.MustCompile(want).MatchString(said) {
		t.Errorf("error: %v; want %s in the output:\n%s", err, want, said)
	}
}
