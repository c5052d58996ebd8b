package dht

import (
	"slices"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func TestPublicBootstrappersHaveBothNames(t *testing.T) {
	named := 0
	for _, p := range PublicBootstrappers() {
		has := func(name string) bool { return slices.ContainsFunc(p.Addrs, ma.StringCast(name).Equal) }
		if has(bootstrapName) != has(bootstrapNameNew) {
			t.Errorf("%s has only one name: %v", p.ID, p.Addrs)
		}
		if has(bootstrapNameNew) {
			named++
		}
	}
	if named == 0 {
		t.Error("no bootstrapper has a name")
	}
}
