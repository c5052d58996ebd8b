package rpc

import (
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func TestAddDefaults(t *testing.T) {
	n, file := openNode(t, node.Options{Offline: true}), sent{name: "a", data: "some text"}
	plain, set := serve(t, n, Options{}), serve(t, n, Options{Add: AddDefaults{"cid-version=1", "chunker=size-2"}})
	for call, same := range map[string]string{"add": "add?cid-version=1&chunker=size-2", "add?cid-version=0&chunker=": "add?chunker=size-2"} {
		if got, want := set.must(call, file), plain.must(same, file); got != want {
			t.Errorf("%s gives %s, want %s", call, got, want)
		}
	}
}
