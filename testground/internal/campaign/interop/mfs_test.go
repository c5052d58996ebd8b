//go:build campaign

package interop_test

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// filesClient starts our daemon without a network to join, and returns the ipfs command as its client.
func filesClient(t *testing.T, ours *peer) *peer {
	printed := ours.daemon(t, "ready", "daemon", "--listen", "/ip4/127.0.0.1/tcp/0", "--gateway", "off", "--no-mdns",
		"--network", "interop", "--kubo-api", "127.0.0.1:0")
	port := regexp.MustCompile(`(?i)kubo.*127\.0\.0\.1\D+(\d+)`).FindStringSubmatch(printed)
	if port == nil {
		t.Fatalf("the daemon printed no address of the RPC:\n%s", printed)
	}
	addr := "/ip4/127.0.0.1/tcp/" + port[1]
	client := kuboClient(t, "ipfs --api", "--api", addr)
	client.addr = addr
	return client
}

// filesAddr returns the multiaddr of Kubo's RPC.
func filesAddr(t *testing.T, kubo *peer) string {
	api, err := os.ReadFile(filepath.Join(kubo.repo, "api"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(api))
}

// callFiles makes a call below files/ at the RPC with a multiaddr. It returns the answer, or "refused".
func callFiles(t *testing.T, addr, call string, data []byte) string {
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, _ := form.CreateFormFile("file", "data")
	part.Write(data)
	form.Close()
	kind := form.FormDataContentType()
	if !strings.HasPrefix(call, "write") {
		body.Reset()
		kind = ""
	}
	resp, err := http.Post("http://127.0.0.1:"+filepath.Base(addr)+"/api/v0/files/"+call, kind, &body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK || resp.Trailer.Get("X-Stream-Error") != "" {
		return "refused"
	}
	return string(answer)
}

// mfsCalls are made in order. A write sends as many bytes as the number after "#" says.
const mfsCalls = `ls ls?long=true mkdir?arg=/a/b mkdir?arg=/a/b&parents=true mkdir?arg=/a mkdir?arg=/a&p=true mkdir?arg=a
mkdir?arg=/v1&cid-version=1 mkdir?arg=/v1/below mkdir?arg=/hash/x&hash=blake2b-256&parents=true
write?arg=/a/f#5 write?arg=/a/f&create=true#5 write?arg=/a/f&offset=3#9 write?arg=/a/f&offset=9000#600000 write?arg=/a/f&offset=262000#999
read?arg=/a/f&offset=8990&count=99 read?arg=/a/f&offset=999999 read?arg=/a stat?arg=/a/f&with-local=true ls?arg=/a/f&long=true
write?arg=/a/f&truncate=true#7 read?arg=/a/f write?arg=/a/empty&create=true#0 write?arg=/a/part&create=true&count=3#99
write?arg=/v1/f&create=true#9 write?arg=/n/e/w&create=true&parents=true&cid-version=1#9 write?arg=/n/e/w&offset=9#1500000
write?arg=/raw&create=true&raw-leaves=true#9 write?arg=/raw2&create=true&raw-leaves=true#300000 write?arg=/a&create=true#1
write?arg=/pb&create=true&cid-version=1&raw-leaves=false#300000 write?arg=/b3&create=true&hash=blake3#300000
cp?arg=/a/f&arg=/v1/copy cp?arg=/a/f&arg=/v1/copy cp?arg=/raw&arg=/v1/copy&force=true cp?arg=/a&arg=/n/ cp?arg=/a/f&arg=/x/y/z&parents=true
cp?arg=/ipfs/QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn&arg=/a/ cp?arg=/ipfs/bafkqaaa&arg=/inline write?arg=/inline#30 cp?arg=/none&arg=/a/
mv?arg=/a/part&arg=/v1 mv?arg=/v1/part&arg=/v1/f mv?arg=/n/a&arg=/moved mv?arg=/moved&arg=/x/ mv?arg=/none&arg=/a
chmod?arg=0640&arg=/a/f chmod?arg=755&arg=/a chmod?arg=600&arg=/raw touch?arg=/n/e/w&mtime=1700000000&mtime-nsecs=5 touch?arg=/a&mtime=-5
stat?arg=/a/f stat?arg=/a stat?arg=/n/e/w mkdir?arg=/a/later chcid?arg=/x&cid-version=1 chcid?arg=/raw&cid-version=1 chcid?arg=/v1&hash=sha2-512
ls?arg=/a ls?arg=/v1&long=true ls?long=true flush?arg=/a flush flush?arg=/none stat?arg=/a&cid-base=base32
rm?arg=/a rm?arg=/a/f rm?arg=/none rm?arg=/none/x&force=true rm?arg=/n&arg=/x/&recursive=true rm?arg=/`

func TestMFSAnswersAsKuboDoes(t *testing.T) {
	kubo := startKubo(t, "kubo", "test") // no Import setting, which would override the options
	ours := filesClient(t, stoppedOurs(t))
	calls := strings.Fields(mfsCalls)
	// Long names shard a folder at 65 entries. Within one entry of that size Kubo shards it or not, depending on which
	// entries it has in memory, so the calls that pass it have the mark "~" and their roots are not compared.
	for i := range 70 {
		calls = append(calls, fmt.Sprintf("%smkdir?parents=true&arg=/wide/%04000d", map[int]string{64: "~"}[i], i))
	}
	calls = append(calls, "ls?arg=/wide", "stat?arg=/wide")
	for i := range 10 {
		calls = append(calls, fmt.Sprintf("%srm?recursive=true&arg=/wide/%04000d", map[int]string{4: "~", 5: "~"}[i], i))
	}
	for i, call := range calls {
		call, digits, _ := strings.Cut(call, "#")
		size := 0
		fmt.Sscan(digits, &size)
		data := bytes.Repeat(fmt.Append(nil, i, " is the step"), size)[:size]
		compared := []string{call, "stat?arg=/"}
		if call, marked := strings.CutPrefix(call, "~"); marked {
			compared = []string{call}
		}
		for _, c := range compared {
			if got, want := callFiles(t, ours.addr, c, data), callFiles(t, filesAddr(t, kubo), c, data); got != want {
				t.Fatalf("%.80s, at step %d, %.80s:\n got %.600s\nwant %.600s", c, i, call, got, want)
			}
		}
	}
}
