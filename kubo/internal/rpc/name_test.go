package rpc

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

const emptyPath = "/ipfs/bafkqaaa"

func TestKeys(t *testing.T) {
	f := newFixture(t)
	site := objects[keyObject](f, "key/gen?arg=site&size=-1")[0]
	f.must("key/gen?arg=other&type=secp256k1")
	f.fails("already exists", "key/rename?arg=site&arg=other")
	f.fails("ipns-base", "key/rm?arg=site&ipns-base=none")
	if got := f.must("key/rename?arg=site&arg=other&force"); !strings.Contains(got, `"Overwrite":true`) {
		t.Errorf("rename: %s", got)
	}
	keys := objects[struct{ Keys []keyObject }](f, "key/list?ipns-base=b58mh")[0].Keys
	if len(keys) != 2 || keys[0] != (keyObject{"self", f.node.ID().String()}) || keys[1].Name != "other" {
		t.Errorf("listed %v", keys)
	}
	signature := objects[struct{ Signature string }](f, "key/sign?key=other", sent{data: "text"})[0].Signature
	for text, valid := range map[string]bool{"text": true, "test": false} {
		if got := objects[struct{ SignatureValid bool }](f, "key/verify?key="+site.ID+"&signature="+signature, sent{data: text}); got[0].SignatureValid != valid {
			t.Errorf("verify %q: %v", text, got)
		}
	}
	f.fails("status 404", "key/export?arg=other")
	f.fails("status 404", "key/rotate")
}

func TestRecordsTravelBetweenNodes(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	f.fails("allow-offline", "name/publish?offline&arg="+emptyPath)
	f.fails("lifetime", "name/publish?lifetime=1m&ttl=2m&arg="+emptyPath)
	name := objects[nameObject](f, "name/publish?ttl=0&arg="+emptyPath)[0].Name
	first := sent{data: f.must("name/get?arg=" + name)}
	if got := objects[inspection](f, "name/inspect?verify="+name, first)[0]; !got.Validation.Valid || *got.Entry.TTL != 0 || *got.Entry.Sequence != 0 {
		t.Errorf("inspected %+v", got)
	}
	f.must("name/publish?resolve=false&arg=" + emptyPath + "/a")
	second := sent{data: f.must("name/get?arg=/ipns/" + name)}

	other.fails("could not resolve name", "name/resolve?arg="+name)
	other.fails("allow-offline", "name/put?arg="+name, first)
	other.must("routing/put?allow-offline&arg=/ipns/"+name, second)
	other.fails("sequence", "name/put?allow-offline&arg="+name, first)
	other.fails("not a record of", "name/put?allow-offline&arg="+other.node.ID().String(), second)
	if got := objects[struct{ Path string }](other, "name/resolve?arg=/ipns/"+name+"/b")[0].Path; got != emptyPath+"/a/b" {
		t.Errorf("resolved to %s", got)
	}
	if got := objects[struct{ Extra []byte }](other, "routing/get?arg=/ipns/"+name)[0].Extra; string(got) != second.data {
		t.Errorf("routing/get returned %q", got)
	}
}

func TestPubsub(t *testing.T) {
	f := serve(t, openNode(t, node.Options{Listen: []string{}, NoMDNS: true}), Options{})
	topic := toMultibase([]byte("news"))
	f.fails("base64url", "pubsub/pub?arg=news", sent{data: "hello"})
	f.fails("reserved", "pubsub/sub?arg="+toMultibase([]byte("/p2pnode/p2pnode/crdt/00")))
	sub, err := http.DefaultClient.Do(f.request("pubsub/sub?arg=" + topic))
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Body.Close()
	if got := f.must("pubsub/ls"); got != `{"Strings":["`+topic+`"]}`+"\n" {
		t.Errorf("ls: %s", got)
	}
	f.must("pubsub/pub?arg="+topic, sent{data: "hello"})
	var m pubsubMessage
	if err := json.NewDecoder(sub.Body).Decode(&m); err != nil || m.From != f.node.ID().String() || m.Data != "uaGVsbG8" || m.TopicIDs[0] != topic {
		t.Errorf("got %+v, %v", m, err)
	}
}
