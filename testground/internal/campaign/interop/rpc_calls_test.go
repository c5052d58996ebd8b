//go:build campaign

package interop_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"mime/multipart"
	"net/textproto"
	"net/url"
	"strings"
)

// rpcCalls are made in order. TestMFSAnswersAsKuboDoes has those below files/. The words after a call:
//
//	<NAME   sends the body NAME
//	>NAME   saves Kubo's answer as the body $NAME, and its last CID as $NAME
//	any     the objects of the answer come in any order
//	fails   the call must fail; the words after it must be in the error
const rpcCalls = `
version
version?all=true
id
id?peerid-base=base36
diag/healthy
repo/version
config?arg=Datastore.StorageMax
bootstrap/list
swarm/peers
pin/ls
pubsub/ls
pubsub/peers
no/such/call fails

# Adding
add <small >small
add <empty >empty
add <large >large
add <tree >tree
add <two
add?wrap-with-directory=true <two >wrapped
add?w <tree
add?quieter=true <tree
add?silent=true <tree
add?progress=true <small
add?only-hash=true <unstored >unstored
add?pin=false&chunker=size-1000 <large >unpinned
add?cid-version=1 <small >raw
add?cid-version=1 <large >large1
add?cid-version=1 <tree >tree1
add?cid-version=1&raw-leaves=false <large
add?raw-leaves=true <large
add?raw-leaves=true <small
add?hash=blake2b-256 <large
add?hash=sha2-512 <tree
add?hash=blake3 <small
add?chunker=size-1048576 <large
add?chunker=size-4096&max-file-links=8 <large
add?cid-base=base58btc&cid-version=1 <small
add?cid-base=base32 <small
add?mode=420&mtime=1700000000 <small >dated
add?pin-name=holiday <named >named
add?to-files=/copy <small
add?stream-channels=true&encoding=json <small
add <wide >wide
add fails
add?cid-version=2 <small fails
add?chunker=nonsense <small fails
add?hash=nonsense <small fails
add?pin=maybe <small fails

# Reading
cat?arg=$small
cat?arg=$empty
cat?arg=$large
cat?arg=$raw
cat?arg=/ipfs/$tree/sub/b
cat?arg=$small&arg=$large
cat?arg=$large&offset=262000&length=1000
cat?arg=$large&offset=600000
cat?arg=$small&length=0
cat?arg=$small&length=999
cat?arg=bafkqaaa
cat?arg=$small&offset=-1 fails
cat?arg=$tree fails directory
cat?arg=$tree/missing fails no link named
cat?arg=nonsense fails
cat?arg=$unstored&offline=true fails
cat fails
get?arg=$small
get?arg=$tree
get?arg=$dated
ls?arg=$tree
ls?arg=$tree1
ls?arg=$tree&arg=$wrapped
ls?arg=$tree/sub
ls?arg=$tree/void
ls?arg=$tree&stream=true
ls?arg=$tree&resolve-type=false&size=false
ls?arg=$tree1&resolve-type=false&size=false
ls?arg=$tree&cid-base=base32
ls?arg=$large
ls?arg=$small
ls?arg=$wide
ls?arg=$tree/missing fails no link named
refs?arg=$tree
refs?arg=$tree&recursive=true
refs?arg=$tree&r&unique=true
refs?arg=$tree&r&edges=true
refs?arg=$tree&r&max-depth=1
refs?arg=$tree&r&format=<src>+<linkname>+<dst>
refs?arg=$small
resolve?arg=/ipfs/$tree/sub/b
resolve?arg=$tree
resolve?arg=/ipfs/$wide/7
resolve?arg=/ipfs/$tree&cid-base=base32
resolve?arg=/ipfs/$tree/missing fails

# Blocks and DAGs
block/put <other >block
block/put <two
block/put?format=v0 <node
block/put?cid-codec=dag-pb <node
block/put?mhtype=sha2-512&pin=true <small
block/put?cid-codec=nonsense <small fails
block/get?arg=$block
block/get?arg=$tree
block/stat?arg=$block
block/stat?arg=$tree/sub
block/stat?arg=$unstored&offline=true fails
block/rm?arg=$block
block/rm?arg=$block&force=true
block/rm?arg=$small
dag/put <json >cbor
dag/put?store-codec=dag-json&pin=true <json >dagjson
dag/put?input-codec=raw&store-codec=raw <small
dag/put?hash=sha2-512 <json
dag/put <small fails
dag/get?arg=$cbor
dag/get?arg=$dagjson
dag/get?arg=$cbor/list/1
dag/get?arg=$cbor/link
dag/get?arg=$cbor&output-codec=dag-cbor
dag/get?arg=$tree
dag/get?arg=$raw
dag/get?arg=$cbor/missing fails
dag/resolve?arg=$cbor/list/1
dag/resolve?arg=$cbor/link
dag/resolve?arg=$tree/sub/b
resolve?arg=/ipld/$cbor/list
dag/stat?arg=$tree&progress=false
dag/stat?arg=$tree&arg=$large&progress=false
dag/export?arg=$tree >car
dag/export?arg=$large1
dag/export?arg=$cbor
dag/import <$car
dag/import?stats=true <$car
dag/import?pin-roots=false&stats=true <$car
dag/import <small fails

# Pins
pin/ls?arg=$small
pin/ls?arg=$tree/sub
pin/ls?arg=$named&names=true
pin/ls?type=recursive&name=holi
pin/ls?arg=$unpinned fails not pinned
pin/ls?arg=$small&type=direct fails not pinned
pin/ls?type=nonsense fails
pin/add?arg=$unpinned&recursive=false
pin/ls?type=direct
pin/ls?arg=$unpinned&stream=true
pin/add?arg=$unpinned&name=both
pin/add?arg=$unpinned&recursive=false fails already pinned recursively
pin/add?arg=$small&arg=$raw
pin/add?arg=$small&progress=true
pin/add?arg=$tree/sub
pin/rm?arg=$tree/sub
pin/rm?arg=$tree/sub fails not pinned or pinned indirectly
pin/rm?arg=$unpinned&recursive=false fails
pin/update?arg=$unpinned&arg=$cbor&unpin=false
pin/rm?arg=$cbor
pin/update?arg=$unpinned&arg=$cbor
pin/update?arg=$unpinned&arg=$small fails
pin/ls?type=recursive
pin/ls?type=recursive&names=true
pin/ls?type=recursive&stream=true any
pin/ls?type=indirect
pin/ls
pin/verify
pin/verify?verbose=true any
repo/gc?silent=true
repo/stat
repo/stat?size-only=true
refs/local any
block/stat?arg=$unpinned&offline=true fails
cat?arg=$large

# Keys and names
key/import?arg=site <key >site
key/import?arg=site&ipns-base=base36 <key fails
key/import?arg=site <rival fails already exists
key/gen?arg=fresh
key/gen?arg=self fails
key/rename?arg=fresh&arg=renamed
key/rm?arg=renamed
key/rm?arg=renamed fails
key/list?ipns-base=b58mh
key/sign?key=site <small
name/publish?arg=$tree&key=site&allow-offline=true&offline=true
name/resolve?arg=$site&offline=true
name/resolve?arg=/ipns/$site/sub&offline=true
resolve?arg=/ipns/$site/sub/b&offline=true
cat?arg=/ipns/$site/a&offline=true
name/publish?arg=/ipfs/$tree/sub&key=site&allow-offline=true&lifetime=1h&ttl=1m&offline=true
name/resolve?arg=$site&nocache=true&offline=true
name/publish?arg=$tree&key=missing&allow-offline=true&offline=true fails
pubsub/pub?arg=ubmV3cw <small
pubsub/pub?arg=news <small fails

# The swarm comes last, so that neither daemon answered with the other's blocks.
swarm/connect?arg=$other
swarm/peers
swarm/addrs/local
swarm/addrs/listen
stats/bw
swarm/connect?arg=nonsense fails
swarm/peering/ls
swarm/peering/add?arg=/ip4/127.0.0.1/tcp/1/p2p/12D3KooWFiEnixs9a1UuZ4cZKqtzcZtMLWfgnxFD9AqoPfW3wZMe
swarm/peering/add?arg=/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN
swarm/peering/rm?arg=12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN
swarm/peering/ls
swarm/peering/add?arg=/ip4/127.0.0.1/tcp/1 fails
swarm/peering/rm?arg=nonsense fails
# The two share one connection, which only the first could close.
swarm/disconnect?arg=/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN
`

// rpcDifference allows some fields of some calls to differ. Both are regular expressions.
type rpcDifference struct {
	calls, fields string
	extent        rpcExtent
	reason        string
}

type rpcExtent int

const (
	inValue rpcExtent = iota // both have the field, with one JSON type
	inShape                  // it may also be absent, or of another type
)

var rpcDifferences = []rpcDifference{
	{`.*`, `0\.Message`, inValue, "errors are worded differently, but for the words that the table of calls names"},
	{`block/rm`, `0\.Error`, inValue, "a block is also kept by MFS and by running calls, which the refusal says"},
	{`version|id`, `0\.(Commit|AgentVersion)`, inValue, "they name the program; Version is Kubo's, since clients choose their encoding by it"},
	{`id`, `0\.Protocols\.\d+`, inShape, "each program has protocols of its own"},
	{`id|key/(gen|rename|rm)`, `0\.(ID|PublicKey|(Keys\.0\.)?Id)`, inValue, "each daemon generates its keys"},
	{`id|swarm/(peers|addrs/.*)`, `0\.((Addresses|Strings)\.0|Peers\.0\.Addr)`, inValue, "each daemon has its port"},
	{`config|repo/stat`, `0\.(Value|StorageMax)`, inValue, "StorageMax is the real capacity, by which ipfs-cluster allocates, and not a default of 10 GB"},
	{`repo/stat`, `0\.(RepoPath|RepoSize)`, inValue, "each daemon has its repo, in its own format"},
	{`pubsub/ls`, `0\.Strings`, inShape, "no topics are an empty array, not null, as Kubo itself answers for no peers"},
	{`key/sign`, `X-Chunked-Output`, inShape, "the one object of this answer is not marked as a stream"},
	{`key/import\?arg=site&ipns-base=base36`, `.*`, inShape, "importing the same key again succeeds, so that a call can be repeated"},
}

type rpcCall struct {
	query, body, save string
	unordered, fails  bool
	words             string
}

func parseRPCCall(words []string) rpcCall {
	c := rpcCall{query: words[0]}
	for i, word := range words {
		switch {
		case word[0] == '<':
			c.body = word[1:]
		case word[0] == '>':
			c.save = word[1:]
		case word == "any":
			c.unordered = true
		case word == "fails":
			c.fails, c.words = true, strings.Join(words[i+1:], " ")
			return c
		}
	}
	return c
}

// rpcPart is a file of a multipart body, or with a kind a directory or a symlink.
type rpcPart struct{ name, kind, data string }

func rpcBodies() map[string][]rpcPart {
	var large strings.Builder
	for i := 0; large.Len() < 700_000; i++ { // three chunks
		fmt.Fprintln(&large, i)
	}
	file := func(data string) []rpcPart { return []rpcPart{{name: "file", data: data}} }
	wide := []rpcPart{{name: "wide", kind: "x-directory"}, {name: "wide/7", data: "seven"}}
	for i := range 70 { // long names shard a directory early
		wide = append(wide, rpcPart{name: fmt.Sprintf("wide/8%04000d", i), data: "same"})
	}
	return map[string][]rpcPart{
		"empty": file(""), "small": file("hello\n"), "other": file("other\n"), "named": file("named\n"),
		"unstored": file("unstored\n"), "large": file(large.String()),
		"node":  file("\x0a\x02\x08\x01"), // an empty directory
		"json":  file(`{"list": [1, "two", 3.5, null], "bytes": {"/": {"bytes": "AAE"}}, "link": {"/": "QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN"}}`),
		"key":   file("\x08\x01\x12\x40" + string(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))),
		"rival": file("\x08\x01\x12\x40" + string(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize)))),
		"two":   {{name: "one", data: "1"}, {name: "two", data: "2"}},
		"wide":  wide,
		"tree": {
			{name: "tree", kind: "x-directory"},
			{name: "tree/a", data: "hello\n"},
			{name: "tree/link", kind: "symlink", data: "a"},
			{name: "tree/odd +%ü", data: "hello\n"},
			{name: "tree/sub", kind: "x-directory"},
			{name: "tree/sub/b", data: large.String()},
			{name: "tree/void", kind: "x-directory"},
		},
	}
}

func encodeRPCParts(parts []rpcPart) (kind string, body io.Reader) {
	if len(parts) == 0 {
		return "", nil
	}
	var all bytes.Buffer
	form := multipart.NewWriter(&all)
	for _, p := range parts {
		if p.kind == "" {
			p.kind = "octet-stream"
		}
		w, _ := form.CreatePart(textproto.MIMEHeader{ // a buffer takes every write
			"Content-Disposition": {fmt.Sprintf(`form-data; name="file"; filename="%s"`, url.QueryEscape(p.name))},
			"Content-Type":        {"application/" + p.kind},
		})
		io.WriteString(w, p.data)
	}
	form.Close()
	return form.FormDataContentType(), &all
}
