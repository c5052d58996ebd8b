package control_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestRoutesNameTheAttachmentsThatACopyLacks(t *testing.T) {
	ctx := t.Context()
	n := must.Get(node.Open(ctx, node.Options{Repo: t.TempDir(), Offline: true}))
	defer n.Close()
	w := must.Get(must.Get(n.Docs()).CreateWorkspace(ctx, "acme", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
	elsewhere := must.Get(newNode(t).Attach(ctx, strings.NewReader("signed"), "contract.txt"))
	must.Get(must.Get(w.Create(ctx, "plan")).Update(ctx, func(tx *crdt.Tx) error { tx.Set("contract", elsewhere); return nil }))

	api := control.New(n, control.Options{})
	for route, method := range map[string]string{"backup": http.MethodPost, "doc/export?doc=acme/plan": http.MethodGet} {
		answer := httptest.NewRecorder()
		api.ServeHTTP(answer, httptest.NewRequest(method, "http://localhost/api/v1/"+route, nil))
		last := answer.Result().Trailer.Get("P2pnode-Result")
		for _, want := range []string{`"code":3`, `"reason":"missing-attachments"`, `\"contract.txt\" of \"acme/plan\"`} {
			if !strings.Contains(last, want) {
				t.Errorf("%s ends with %s, which lacks %s", route, last, want)
			}
		}
	}

	c := control.Local(api)
	defer c.Close()
	data := must.Get(c.Backup(ctx, nil))
	defer data.Close()
	tar, err := io.ReadAll(data)
	if !errors.Is(err, node.ErrAttachmentsMissing) {
		t.Errorf("the client's backup ends with %v", err)
	}
	must.Get(must.Get(node.OpenBackup(t.TempDir())).Take(bytes.NewReader(tar)))

	var paths []string
	for m, err := range c.MissingAttachments(ctx, "") {
		must.Succeed(t, err)
		paths = append(paths, m.Doc+m.Path)
	}
	if len(paths) != 1 || paths[0] != "acme/plan/contract" {
		t.Errorf("missing are %q", paths)
	}
}
