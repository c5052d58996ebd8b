package ui

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/unixfs"
)

// The node keeps the blocks of an unfinished download, but knows it only by its CID. So the page notes the rest in a file
// of the repo, which has no ticket in it. Without that file the download is listed by its CID, so errors are ignored.

// unfinished is a download in that file.
type unfinished struct {
	Ref       string  `json:"ref"`
	Name      string  `json:"name"`
	Size      uint64  `json:"size"` // bytes
	Folder    bool    `json:"folder"`
	Root      cid.Cid `json:"root,omitzero"`
	HasTicket bool    `json:"has_ticket"`
}

// writeUnfinished replaces the file.
func (d *downloads) writeUnfinished() {
	if d.repo == "" {
		return
	}
	d.writing.Lock()
	defer d.writing.Unlock()

	var list []unfinished
	d.mu.Lock()
	for _, x := range d.all {
		if x.State != "complete" {
			list = append(list, unfinished{x.Ref, x.Name, x.Size, x.Folder, x.root, x.hasTicket})
		}
	}
	d.mu.Unlock()

	if data, err := json.Marshal(list); err == nil {
		_ = outfile.Write(filepath.Join(d.repo, repodir.PageDownloads), data, outfile.Options{Mode: 0o600})
	}
}

// restoreUnfinished lists the file's downloads as interrupted.
func (d *downloads) restoreUnfinished() {
	if d.repo == "" {
		return
	}
	var list []unfinished
	data, err := os.ReadFile(filepath.Join(d.repo, repodir.PageDownloads))
	if err != nil || json.Unmarshal(data, &list) != nil {
		return
	}

	for _, u := range list[:min(len(list), downloadsMax)] {
		p, err := unixfs.ParsePath(u.Ref)
		if err != nil || d.index(u.Ref) >= 0 { // it was pinned just before a crash
			continue
		}
		x := &download{path: p, root: u.Root, hasTicket: u.HasTicket, cancel: func() {}, ended: make(chan struct{})}
		x.status = status{Ref: u.Ref, Name: u.Name, Size: u.Size, Folder: u.Folder, State: "interrupted"}
		x.patience = redial.Patience{Limit: senderWait, Resumed: u.HasTicket}
		close(x.ended)
		d.all = append(d.all, x)
	}
}
