//go:build campaign

package durability_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// rpcPromise is what Kubo's RPC has acknowledged: a call that must give these bytes, and maybe a pin.
type rpcPromise struct {
	read, cid, pinType string
	data               []byte
}

// callRPC returns as much of the answer as arrived.
func callRPC(base, call string, file []byte) ([]byte, error) {
	var body bytes.Buffer
	kind := ""
	if file != nil {
		form := multipart.NewWriter(&body)
		w, _ := form.CreateFormFile("file", "file")
		w.Write(file)
		form.Close()
		kind = form.FormDataContentType()
	}
	resp, err := http.Post(base+"/api/v0/"+call, kind, &body)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: status %d: %s", call, resp.StatusCode, answer)
	}
	return answer, err
}

// writeByRPC writes in one of four ways. A CID counts as acknowledged even if the connection broke after it.
func writeByRPC(base string, way int, rnd *rand.ChaCha8) (p rpcPromise, acknowledged bool) {
	p.data = make([]byte, 1+rand.New(rnd).IntN(1<<20))
	rnd.Read(p.data)
	call := [...]string{"add", "add?pin=false", "block/put", "block/put?pin"}[way]
	p.read, p.pinType = [...]string{"cat", "cat", "block/get", "block/get"}[way], [...]string{"recursive", "", "", "recursive"}[way]
	answer, _ := callRPC(base, call, p.data)
	var result struct{ Hash, Key string }
	if json.Unmarshal(answer, &result) != nil {
		return p, false
	}
	if p.cid = result.Hash + result.Key; call == "block/put" {
		if _, err := callRPC(base, "pin/add?recursive=false&arg="+p.cid, nil); err == nil {
			p.pinType = "direct"
		}
	}
	return p, true
}

func (p rpcPromise) check(base string) error {
	if got, err := callRPC(base, p.read+"?offline&arg="+p.cid, nil); err != nil || !bytes.Equal(got, p.data) {
		return fmt.Errorf("%s %s: %d of %d bytes: %v", p.read, p.cid, len(got), len(p.data), err)
	}
	if p.pinType == "" {
		return nil
	}
	_, err := callRPC(base, "pin/ls?type="+p.pinType+"&arg="+p.cid, nil)
	return err
}

// TestKillKuboRPC kills a daemon with SIGKILL while clients of Kubo's RPC add, put and pin: nothing that was
// acknowledged is lost.
func TestKillKuboRPC(t *testing.T) {
	count, rnd := replayable(t, 2, 50)
	n := &process.P2PNode{Binary: *binaryFlag, Repo: filepath.Join(t.TempDir(), "repo"), Args: []string{"--kubo-api", "127.0.0.1:0"}}
	var promises []rpcPromise
	total := 0
	for cycle := 0; ; cycle++ {
		if err := n.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Process.Kill)
		line, err := n.Await(t.Context(), func(s string) bool { return strings.HasPrefix(s, "kubo-api ") })
		if err != nil {
			t.Fatal(err)
		}
		base := strings.TrimPrefix(line, "kubo-api ")
		for _, p := range promises {
			if err := p.check(base); err != nil {
				t.Fatalf("after kill %d: %v", cycle, err)
			}
		}
		if total += len(promises); cycle == count {
			break
		}
		promises = strikeRPC(t, n, base, rnd)
	}
	if out, err := n.Command(t.Context(), "verify"); err != nil {
		t.Errorf("verify: %v\n%s", err, out)
	}
	t.Logf("seed %d: %d kills, %d writes acknowledged", *seedFlag, count, total)
}

// strikeRPC kills the daemon at a random moment after each writer's first acknowledgement.
func strikeRPC(t *testing.T, n *process.P2PNode, base string, rnd *rand.Rand) (promises []rpcPromise) {
	var (
		mu             sync.Mutex
		begun, writing sync.WaitGroup
	)
	for way := range writers {
		var seed [32]byte
		copy(seed[:], fmt.Sprint(rnd.Uint64()))
		begun.Add(1)
		writing.Go(func() {
			for source, first := rand.NewChaCha8(seed), true; ; first = false {
				p, acknowledged := writeByRPC(base, way, source)
				if first {
					if begun.Done(); !acknowledged {
						t.Errorf("writer %d failed before the kill", way)
					}
				}
				if !acknowledged {
					return
				}
				mu.Lock()
				promises = append(promises, p)
				mu.Unlock()
			}
		})
	}
	begun.Wait()
	<-time.After(strikeAfter(rnd))
	n.Kill()
	writing.Wait()
	return promises
}
