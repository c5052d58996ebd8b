package rpc

import (
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// The table of calls in "Coming from Kubo" is exactly the command table.
func TestManualListsEveryCall(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/kubo.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `/([a-z/]*)` \\|([^|]*)").FindAllSubmatch(page, -1) {
		for _, call := range regexp.MustCompile("[a-z/]+").FindAll(row[2], -1) {
			listed = append(listed, string(row[1])+string(call))
		}
	}
	slices.Sort(listed)
	served := slices.Sorted(maps.Keys(NewServer(new(node.Node), &net.TCPAddr{}, Options{}).Handler.(*server).commands))
	if !slices.Equal(listed, served) {
		t.Errorf("the page lists\n%q\nand these are served:\n%q", listed, served)
	}
}
