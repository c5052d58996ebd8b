package p2pnode

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestOtherSystems type-checks every package and test for macOS, Windows and 32-bit ARM. It reads the dependencies' source,
// which takes a fraction of the time to compile them. The campaign "systems" also vets and links.
func TestOtherSystems(t *testing.T) {
	testbed.Long(t)
	for _, system := range []string{"darwin/arm64", "windows/amd64", "linux/arm"} {
		goos, goarch, _ := strings.Cut(system, "/")
		all, err := packages.Load(&packages.Config{
			Context: t.Context(),
			Mode:    packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes,
			Env:     append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"),
			Tests:   true,
		}, "./...")
		if err != nil || len(all) == 0 {
			t.Fatalf("load for %s: %d packages, %v", system, len(all), err)
		}
		for p := range packages.Postorder(all) {
			for _, err := range p.Errors {
				t.Errorf("%s: %v", system, err)
			}
		}
	}
}
