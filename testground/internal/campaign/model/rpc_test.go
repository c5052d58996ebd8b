//go:build campaign

package model

import (
	"bytes"
	"fmt"
	"maps"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/kubo"
	"github.com/p2pnode/p2pnode/node"
)

// A direct pin has a receipt in the shared document, whose key ends in the pinned record. The record links to a file,
// which may be private or missing: the pin must neither publish nor need it.
const directPrefix = "pinned directly: "

// rpcOperations go through Kubo's RPC API.
func rpcOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"rpc-add", 1, []string{owner}, anyFile, addByRPC},
		{"rpc-put-evict-pin", 1, []string{owner}, anyFile, putThenPin},
		{"rpc-pin-direct", 2, both, anyFile, pinDirect},
		{"rpc-unpin-direct", 1, both, hasDirectPin, unpinDirect},
		{"rpc-probe", 1, both, withheld, probeByRPC},
	}
}

// rpc makes a call, and returns its body.
func (m *member) rpc(call string, files ...entry) (string, error) {
	return m.rpcOf(m.node, call, files...)
}

func (w *world) rpcOf(n *node.Node, call string, files ...entry) (string, error) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, e := range files {
		part, _ := form.CreateFormFile("file", url.QueryEscape(e.path))
		part.Write(e.data)
	}
	form.Close()
	r := httptest.NewRequestWithContext(w.ctx(), http.MethodPost, "/api/v0/"+call, &body)
	if len(files) > 0 {
		r.Header.Set("Content-Type", form.FormDataContentType())
	}
	answer := httptest.NewRecorder()
	server, err := kubo.NewServer(n, nil, kubo.ServerOptions{})
	must(err, "make the RPC server")
	server.Handler.ServeHTTP(answer, r)
	if answer.Code != http.StatusOK {
		return answer.Body.String(), fmt.Errorf("status %d: %s", answer.Code, answer.Body)
	}
	return answer.Body.String(), nil
}

func (m *member) mustRPC(call string, files ...entry) string {
	body, err := m.rpc(call, files...)
	must(err, "call %s", call)
	return body
}

func (m *member) notePinned(f *file) {
	m.pins[f] = true
	for _, p := range f.blocks {
		delete(m.damaged, p)
	}
}

func addByRPC(m *member, f *file) {
	call := fmt.Sprintf("add?cid-version=1&chunker=size-%d&max-file-links=%d&pin-name=%s&w=%t", chunkSize, fanout, f.name(), f.index >= plainCount)
	if body := m.mustRPC(call, f.entries...); !strings.Contains(body, f.root.String()) {
		violate(operationsSucceed, "add of %s answers %s", f, body)
	}
	m.notePinned(f)
}

// putThenPin does as ipfs-cluster does, on a repo that is full in between.
func putThenPin(m *member, f *file) {
	var blocks []entry
	for _, p := range f.blocks {
		blocks = append(blocks, entry{data: p.RawData()})
	}
	m.mustRPC("block/put", blocks...)
	evict(m, nil)
	m.mustRPC("pin/add?offline&name=" + f.name() + "&arg=" + f.root.String())
	m.notePinned(f)
}

func recordCid(record string) cid.Cid {
	b, err := block.New([]byte(record), block.Prefix{Codec: cid.DagJSON})
	must(err, "hash a record")
	return b.Cid()
}

func (h holdings) directPins() (records []string) {
	for _, key := range slices.Sorted(maps.Keys(h.edits)) {
		if record, ok := strings.CutPrefix(key, directPrefix); ok {
			records = append(records, record)
		}
	}
	return records
}

func hasDirectPin(m *member, _ *file) bool { return len(m.directPins()) > 0 }

// putRecord stores a new record with a link.
func (m *member) putRecord(to cid.Cid) string {
	record := fmt.Sprintf(`{"file":{"/":"%s"},"n":%d}`, to, m.next())
	m.mustRPC("block/put?cid-codec=dag-json", entry{data: []byte(record)})
	return record
}

func pinDirect(m *member, f *file) {
	record := m.putRecord(f.root)
	m.mustRPC("pin/add?recursive=false&name=direct&arg=" + recordCid(record).String())
	d, err := m.document(m.node)
	must(err, "open the document")
	_, err = d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set(directPrefix+record, "stored"); return nil })
	must(err, "write a receipt")
	m.edits[directPrefix+record] = "stored"
}

func unpinDirect(m *member, _ *file) {
	record := m.directPins()[0]
	m.mustRPC("pin/rm?arg=" + recordCid(record).String())
	delete(m.edits, directPrefix+record)
}

// probeByRPC asks for a private block, alone and as the child of a client's record. The checks after the step show
// that it has stayed private.
func probeByRPC(m *member, f *file) {
	p := lastBlock(f)
	m.known.add(p) // the client has named it, and the node looks for a public copy
	parent := recordCid(m.putRecord(p.Cid())).String()
	for _, call := range []string{"block/get?arg=" + p.Cid().String(), "pin/add?r=false&arg=" + p.Cid().String(), "pin/add?arg=" + parent, "dag/export?arg=" + parent} {
		if _, err := m.rpc(call + "&timeout=" + denialTime.String()); err == nil {
			violate(gatewayWithholds, "the %s's RPC answers %s for %s", m.name, call, p)
		}
	}
	if strings.Contains(m.mustRPC("refs/local"), p.Cid().String()) {
		violate(gatewayWithholds, "the %s's RPC lists %s", m.name, p)
	}
}

// checkDirectPins checks that a node has the direct pins for which it has receipts, and serves their blocks.
func (w *world) checkDirectPins(n *node.Node, h holdings, i invariant, who string) {
	for _, record := range h.directPins() {
		p, err := adapter.Of(n).FindPin(w.ctx(), recordCid(record))
		if err != nil || !p.Direct || p.Name != "direct" {
			violate(i, "%s lacks the direct pin of %s: %+v, %v", who, record, p, err)
		}
		_, err = n.Public().Local().Get(w.ctx(), p.Cid)
		require(err, i, "%s lacks the directly pinned %s", who, record)
	}
}
