package ui_test

import (
	"bytes"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestWithdrawalWarnsThatAPinKeepsContentPublic(t *testing.T) {
	testbed.Long(t)
	u, data := newUser(t, 1280, "light"), noise(1000)
	share(t, u.node, data, node.ShareOptions{Name: "photo.jpg"})
	must.Get(u.node.Add(t.Context(), bytes.NewReader(data), node.AddOptions{}))

	u.enter("#shares [data-key=Withdraw]", "")
	u.see("#question-text", "stays public")
	u.enter("#yes", "")
	u.see("section:has(#shares) > .error", "photo.jpg is still public")
}
