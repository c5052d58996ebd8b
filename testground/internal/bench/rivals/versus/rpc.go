package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

// rpcLoad is what one pair of rows adds and reads back.
type rpcLoad struct {
	name, path string
	bytes      int64
	apart      bool // each file is added by a call of its own
}

// rpc adds and reads through Kubo's RPC API, with the same client for both sides.
func (v *versus) rpc(ctx context.Context) error {
	large, small := filepath.Join(v.dir, "large"), filepath.Join(v.dir, "rpc-small")
	// The count follows -size, so that a short run is short in all rows.
	count := int(max(1, min(smallFiles, smallFiles*v.size>>30)))
	total, err := writeSmall(small, count)
	if err := errors.Join(err, writeFile(large, v.size, 3)); err != nil {
		return err
	}
	defer os.Remove(large)
	files := fmt.Sprintf("%d small files", count)
	for _, load := range []rpcLoad{{sizeName(v.size), large, v.size, false}, {files, small, total, false}, {files + ", a call each", small, total, true}} {
		noSlower := score.AtMost(1).Times()
		add := score.Row{What: "RPC: add " + load.name + ", and sync", Unit: "s", Goal: noSlower}
		cat := score.Row{What: "RPC: cat " + load.name, Unit: "s", Goal: noSlower}
		err := v.each(func(s side, ours bool) error {
			added, read, err := v.rpcOnce(ctx, s, load)
			v.logf("  rpc %s, %s: add %.2f s, cat %.2f s", s.name, load.name, added, read)
			column(&add, ours).Add(added)
			column(&cat, ours).Add(read)
			return err
		})
		if err != nil {
			return err
		}
		v.table.add(add)
		if !load.apart {
			v.table.add(cat)
		}
	}
	v.table.note("RPC: one HTTP client calls `/api/v0` of each daemon with Kubo's defaults, so the CIDs are the same. Both adds are followed by a `sync`, which is counted. `cat` is one call for each file, by its CID, one after the other.")
	return nil
}

// rpcOnce returns the seconds of an add with a sync, and of reading all files back.
func (v *versus) rpcOnce(ctx context.Context, s side, load rpcLoad) (added, read float64, err error) {
	plain := s.new
	s.new = func(repo string, at place) external.Daemon {
		p := plain(repo, at)
		if ours, ok := p.(*process.P2PNode); ok {
			ours.Args = append(ours.Args, "--kubo-api", "127.0.0.1:0")
		}
		return p
	}
	p, done, err := v.start(ctx, s, place{})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, done()) }()
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	base, err := rpcURL(ctx, p)
	if err := errors.Join(err, settle(ctx)); err != nil {
		return 0, 0, err
	}
	start := time.Now()
	cids, err := addByRPC(ctx, base, load)
	if err := errors.Join(err, settle(ctx)); err != nil {
		return 0, 0, err
	}
	added, start = time.Since(start).Seconds(), time.Now()
	var got int64
	buffer := make([]byte, 1<<20)
	for _, cid := range cids {
		err := post(ctx, base+"cat?arg="+cid, "", nil, func(r io.Reader) error {
			n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, buffer) // io.Discard alone reads 8 KiB at a time
			got += n
			return err
		})
		if err != nil {
			return 0, 0, err
		}
	}
	if got != load.bytes {
		return 0, 0, fmt.Errorf("cat: %d bytes, want %d", got, load.bytes)
	}
	return added, time.Since(start).Seconds(), nil
}

func rpcURL(ctx context.Context, p external.Daemon) (string, error) {
	if ours, ok := p.(*process.P2PNode); ok {
		line, err := ours.Await(ctx, func(s string) bool { return strings.HasPrefix(s, "kubo-api ") })
		return strings.TrimPrefix(line, "kubo-api ") + "/api/v0/", err
	}
	addr, err := os.ReadFile(filepath.Join(p.(*external.Kubo).Repo, "api"))
	return "http://127.0.0.1:" + filepath.Base(strings.TrimSpace(string(addr))) + "/api/v0/", err
}

// addByRPC returns the CIDs of the files.
func addByRPC(ctx context.Context, base string, load rpcLoad) (cids []string, err error) {
	var names []string
	parent := filepath.Dir(load.path)
	err = fs.WalkDir(os.DirFS(parent), filepath.Base(load.path), func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	})
	for err == nil && len(names) > 0 {
		batch, from := names, parent
		if load.apart {
			batch, from = []string{filepath.Base(names[0])}, filepath.Join(parent, filepath.Dir(names[0]))
		}
		names = names[len(batch):]
		r, w := io.Pipe()
		buffered := bufio.NewWriterSize(w, 256<<10)
		form := multipart.NewWriter(buffered)
		go func() { w.CloseWithError(errors.Join(writeForm(form, from, batch), form.Close(), buffered.Flush())) }()
		err = post(ctx, base+"add", form.FormDataContentType(), r, func(answer io.Reader) error {
			for d, left := json.NewDecoder(answer), len(batch); d.More(); left-- { // the folders come last
				var event struct{ Hash string }
				if err := d.Decode(&event); err != nil {
					return err
				}
				if left > 0 {
					cids = append(cids, event.Hash)
				}
			}
			return nil
		})
	}
	return cids, err
}

func writeForm(form *multipart.Writer, dir string, names []string) error {
	for _, name := range names {
		w, err := form.CreateFormFile("file", url.QueryEscape(name))
		if err != nil {
			return err
		}
		f, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		_, err = io.Copy(w, f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func post(ctx context.Context, url, contentType string, body io.Reader, read func(io.Reader) error) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, body)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", contentType)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("post %s: %s", url, resp.Status)
	}
	return read(resp.Body)
}
