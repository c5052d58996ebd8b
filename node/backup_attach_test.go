package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestBackupFetchesAttachments(t *testing.T) {
	ann, bob := online(t, node.Options{}), online(t, node.Options{Repo: t.TempDir()})
	d, content := newAlbum(t, ann, bob), randomBytes(1, 2<<20)
	b := attachTo(t, ann, d, "contract", content)
	handOver(t, d, bob, ann)

	dir := t.TempDir()
	backUp(t, bob, dir)
	saved := must.Get(node.Open(t.Context(), node.Options{Repo: dir, Offline: true, ReadOnly: true}))
	defer saved.Close()
	wantAttachment(t, saved, b, content)
}

func TestBackupNamesMissingAttachments(t *testing.T) {
	ann, bob := online(t, node.Options{}), offlineRepo(t)
	d := newAlbum(t, ann, bob)
	var want []node.MissingAttachment
	for i := range 5 {
		key := fmt.Sprint("photo", i)
		b := attachTo(t, ann, d, key, []byte("hers"))
		want = append(want, node.MissingAttachment{Doc: d.ID(), DocName: albumName, Root: b.Root, Path: []string{key}, Name: key, Size: 4})
	}
	own := attachTo(t, bob, handOver(t, d, bob), "own", []byte("his"))

	dir := t.TempDir()
	r, w := io.Pipe()
	go func() { w.CloseWithError(bob.Backup(t.Context(), w, nil)) }()
	_, err := must.Get(node.OpenBackup(dir)).Take(r)
	if !errors.Is(err, node.ErrAttachmentsMissing) || !strings.HasSuffix(err.Error(), `"photo2" of "album", and 2 more`) {
		t.Errorf("the backup ends with %v", err)
	}
	if got := must.Get(bob.MissingAttachments(t.Context())); !reflect.DeepEqual(got, want) {
		t.Errorf("missing are %+v, want %+v", got, want)
	}

	saved := must.Get(node.Open(t.Context(), node.Options{Repo: dir, Offline: true, ReadOnly: true}))
	defer saved.Close()
	wantAttachment(t, saved, own, []byte("his"))
}

func TestAnEarlierAttachmentFailsNoCopy(t *testing.T) {
	ann, bob := online(t, node.Options{}), offlineRepo(t)
	d := newAlbum(t, ann, bob)
	b := attachTo(t, ann, d, "photo", []byte("hers"))
	setValue(t, d, "photo", "none")
	handOver(t, d, bob)

	backUp(t, bob, t.TempDir())
	must.Succeed(t, bob.ExportDoc(t.Context(), d.ID(), io.Discard))
	want := []node.MissingAttachment{{Doc: d.ID(), DocName: albumName, Root: b.Root, Earlier: true}}
	if got := must.Get(bob.MissingAttachments(t.Context(), d.ID())); !reflect.DeepEqual(got, want) {
		t.Errorf("missing are %+v, want %+v", got, want)
	}
}

// A device without the key cannot tell which attachments the document shows, so each of them counts.
func TestTheAttachmentOfALockedEditFailsACopy(t *testing.T) {
	ann, stranger := online(t, node.Options{}), offlineRepo(t)
	d := newAlbum(t, ann)
	attachTo(t, ann, d, "photo", []byte("hers"))
	handOver(t, d, stranger)
	if err := stranger.Backup(t.Context(), io.Discard, nil); !errors.Is(err, node.ErrAttachmentsMissing) {
		t.Errorf("the backup ends with %v", err)
	}
}

func TestExportFetchesAttachmentsOrNamesThem(t *testing.T) {
	ann, bob, cut := online(t, node.Options{}), online(t, node.Options{}), offlineRepo(t)
	d, content := newAlbum(t, ann, bob, cut), randomBytes(1, 2<<20)
	b := attachTo(t, ann, d, "contract", content)
	handOver(t, d, bob, ann)
	handOver(t, d, cut)

	var whole, part bytes.Buffer
	must.Succeed(t, bob.ExportDoc(t.Context(), d.ID(), &whole))
	if err := cut.ExportDoc(t.Context(), d.ID(), &part); !errors.Is(err, node.ErrAttachmentsMissing) {
		t.Errorf("an export without the attachment ends with %v", err)
	}

	heir := offlineRepo(t)
	must.Get(heir.ImportDoc(t.Context(), &part, albumName))
	must.Get(heir.ImportDoc(t.Context(), &whole, ""))
	wantAttachment(t, heir, b, content)
}

func offlineRepo(t *testing.T) *node.Node {
	n := must.Get(node.Open(t.Context(), node.Options{Repo: t.TempDir(), Offline: true}))
	t.Cleanup(func() { must.Succeed(t, n.Close()) })
	return n
}
