//go:build campaign

package model

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// steps returns the possible steps, each as often as its weight. A step returns its request and the twin's answer.
func (tw *twin) steps() []func() string {
	questions := []func() string{tw.visit, tw.visit, tw.visit, tw.visit, tw.visit, tw.visitCache, tw.ask, tw.findProviders}
	roots := []func() string{tw.pinRecord, tw.importRecord, tw.collect}
	repo := []func() string{tw.unpinAll, tw.backUp, tw.backUp, tw.restart, tw.restore, tw.recover, tw.rollBack}
	holders := []func() string{tw.returnWithTicket, tw.returnWithTicket, tw.finishAmidTickets}
	return slices.Concat(slices.Repeat(questions, 4), slices.Repeat(roots, 3), repo, holders)
}

// drawBlock returns any block, public or private.
func (tw *twin) drawBlock() cid.Cid {
	if tw.rng.IntN(20) == 0 {
		return tw.attachment
	}
	return pick(tw.rng, pick(tw.rng, tw.folders).blocks)
}

func (tw *twin) visit() string {
	root := pick(tw.rng, tw.folders).blocks[0]
	path := pick(tw.rng, []string{tw.drawBlock().String(), root.String() + "/", fmt.Sprint(root, "/file", tw.rng.IntN(3))})
	path += pick(tw.rng, []string{"", "", "?format=raw", "?format=car", "?format=tar"})
	method := pick(tw.rng, []string{http.MethodGet, http.MethodGet, http.MethodGet, http.MethodHead})
	header := pick(tw.rng, []http.Header{{}, {}, {"Range": {"bytes=300-400"}}, {"Accept": {"text/html"}}, {"Origin": {"https://page.example"}}})

	answer, complete := tw.request(method, path, header)
	if !complete {
		tw.collect() // the blocks that a failed read has fetched ahead depend on timing
		return fmt.Sprintf("%s %s %v: aborted", method, path, header)
	}
	headers := sha256.Sum256(fmt.Append(nil, answer.Header()))
	body := sha256.Sum256(timelessBody(answer))
	return fmt.Sprintf("%s %s %v: %d, headers %.3x, body %.3x", method, path, header, answer.Code, headers, body)
}

// timelessBody returns the body of an answer. Of a TAR, which has the time of the request, it returns names and contents.
func timelessBody(answer *httptest.ResponseRecorder) []byte {
	if answer.Header().Get("Content-Type") != "application/x-tar" {
		return answer.Body.Bytes()
	}
	var body []byte
	archive := tar.NewReader(answer.Body)
	for {
		entry, err := archive.Next()
		if err == io.EOF {
			return body
		}
		must(err, "read a TAR")
		content, err := io.ReadAll(archive)
		must(err, "read a TAR")
		body = fmt.Appendf(body, "%q %q", entry.Name, content)
	}
}

// request sends a visitor's request to the gateway.
func (tw *twin) request(method, path string, header http.Header) (answer *httptest.ResponseRecorder, complete bool) {
	defer func() {
		if v := recover(); v != nil && v != http.ErrAbortHandler {
			panic(v)
		}
	}()
	ctx, cancel := tw.within(patience)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, "/ipfs/"+path, nil)
	r.Host = twinAddr
	r.Header = header.Clone()
	if header.Get("Origin") != "" { // a stranger's page in the owner's browser
		r.Host, r.RemoteAddr = "127.0.0.1:8080", "127.0.0.1:50000"
	}
	answer = httptest.NewRecorder()
	tw.gateway.ServeHTTP(answer, r)
	return answer, true
}

// visitCache asks the gateway which blocks it has without a search.
func (tw *twin) visitCache() string {
	var cached []cid.Cid
	for _, f := range tw.folders {
		for _, c := range f.blocks {
			answer, _ := tw.request(http.MethodHead, c.String()+"?format=raw", http.Header{"Cache-Control": {"only-if-cached"}})
			if answer.Code != http.StatusPreconditionFailed {
				cached = append(cached, c)
			}
		}
	}
	return fmt.Sprint("the gateway has cached ", shortCIDs(cached...))
}

// ask has the stranger request a folder from the twin, by bitswap or as a swarm.
func (tw *twin) ask() string {
	wanted := append(slices.Clone(pick(tw.rng, tw.folders).blocks), tw.attachment)
	ctx, cancel := tw.within(patience)
	session := tw.asker.Session(ctx)
	if tw.rng.IntN(2) == 0 {
		session.FetchDAG(wanted[0], exchange.FetchOptions{})
	}
	session.Prefetch(ctx, wanted...)
	_, _ = session.Get(ctx, tw.attachment) // its failure takes longer than any delivery
	cancel()
	tw.settle()

	got := slices.DeleteFunc(slices.Clone(wanted), func(c cid.Cid) bool {
		_, err := tw.asker.Local().Get(tw.ctx(), c)
		return err != nil
	})
	_, err := tw.asker.GC(tw.ctx(), node.GCOptions{})
	must(err, "empty the stranger's store")
	return fmt.Sprintf("the stranger asks for %v, and gets %v", shortCIDs(wanted[0]), shortCIDs(got...))
}

// neighbourHasHeard returns the blocks that were named to the neighbour since the last call.
func (tw *twin) neighbourHasHeard() (heard []cid.Cid) {
	for _, r := range tw.overheard.drain() {
		for _, f := range tw.folders {
			for _, c := range f.blocks {
				if r.contains(c.Hash()) {
					heard = append(heard, c)
				}
			}
		}
	}
	return heard
}

// findProviders asks as the gateway's routing API does, for content that the origin has just announced.
func (tw *twin) findProviders() string {
	c := tw.drawBlock()
	_ = tw.origin.Provide(tw.ctx(), c) // it may lack the block
	tw.settle()

	found := false
	for p := range tw.node.Public().FindProviders(tw.ctx(), c) {
		found = found || p.ID == tw.origin.ID()
	}
	return fmt.Sprintf("the origin provides %v: %t", shortCIDs(c), found)
}

// drawRecord returns a stranger's block that links to any other.
func (tw *twin) drawRecord() (record block.Block, target cid.Cid) {
	target = tw.drawBlock()
	record, err := block.New(fmt.Appendf(nil, `{"see":{"/":"%s"}}`, target), block.Prefix{Codec: cid.DagJSON})
	must(err, "make a record")
	return record, target
}

func (tw *twin) pinRecord() string {
	record, target := tw.drawRecord()
	writer := tw.origin.NewBlockWriter()
	defer writer.Close()
	must(writer.Put(tw.ctx(), record), "write a record")
	must(writer.Flush(tw.ctx()), "store a record")

	path := unixfs.Path{Root: record.Cid(), Segments: pick(tw.rng, [][]string{nil, nil, {"see"}})}
	_, err := tw.node.Pin(tw.ctx(), path, "", nil)
	return fmt.Sprintf("pin a link %v to %v: %t", path.Segments, shortCIDs(target), err == nil)
}

// importRecord imports an archive with a record, and sometimes with the blocks that it links to.
func (tw *twin) importRecord() string {
	record, target := tw.drawRecord()
	blocks := []block.Block{record}
	if tw.rng.IntN(3) == 0 && target != tw.attachment {
		for _, c := range tw.below(target) {
			b, err := tw.library.Local().Get(tw.ctx(), c)
			must(err, "read the library")
			blocks = append(blocks, b)
		}
	}

	var archive bytes.Buffer
	root := pick(tw.rng, []cid.Cid{record.Cid(), record.Cid(), target})
	must(car.WriteHeader(&archive, root), "begin an archive")
	for _, b := range blocks {
		must(car.WriteBlock(&archive, b), "write an archive")
	}
	_, err := tw.node.ImportCAR(tw.ctx(), &archive)
	return fmt.Sprintf("import %d blocks with a link to %v: %t", len(blocks), shortCIDs(target), err == nil)
}

// unpinAll collects too: a share's blocks are private again as soon as their pin ends, and others stay in the cache.
func (tw *twin) unpinAll() string {
	for p, err := range tw.node.Pins(tw.ctx()) {
		must(err, "list the pins")
		must(tw.node.Unpin(tw.ctx(), p.Cid), "unpin")
	}
	return "unpin all, " + tw.collect()
}

func (tw *twin) collect() string {
	tw.settle()
	_, err := tw.node.GC(tw.ctx(), node.GCOptions{})
	must(err, "collect garbage")
	return "gc"
}

func (tw *twin) restart() string {
	tw.stop()
	tw.start()
	return "restart"
}

func (tw *twin) backUp() string {
	_, err := tw.node.Add(tw.ctx(), strings.NewReader("a backup must not be empty"), node.AddOptions{})
	must(err, "add a file")
	tw.backup = tw.newPath("backup")
	folder, err := node.OpenBackup(tw.backup)
	must(err, "open a backup")
	var archive bytes.Buffer
	must(tw.node.Backup(tw.ctx(), &archive, nil), "back up")
	_, err = folder.Take(&archive)
	must(err, "write a backup")
	return "back up"
}

func (tw *twin) latestBackup() string {
	if tw.backup == "" {
		tw.backUp()
	}
	return tw.backup
}

func (tw *twin) restore() string {
	_, err := tw.node.Restore(tw.ctx(), []string{tw.latestBackup()}, node.RestoreOptions{})
	must(err, "restore")
	return "restore"
}

func (tw *twin) recover() string {
	tw.latestBackup()
	tw.repo = tw.newPath("repo")
	tw.restart()
	return tw.restore() + " into a new repo"
}

// rollBack copies the backup over the repo.
func (tw *twin) rollBack() string {
	backup := os.DirFS(tw.latestBackup())
	tw.stop()
	err := fs.WalkDir(backup, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.RemoveAll(filepath.Join(tw.repo, path)) // CopyFS replaces no file
	})
	must(err, "clear the backup's files")
	must(os.CopyFS(tw.repo, backup), "copy the backup")
	must(os.Chmod(filepath.Join(tw.repo, "key"), 0o600), "protect the key")
	tw.start()
	return "roll back"
}
