package inplace

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

func newState() ds.Batching { return dssync.MutexWrap(ds.NewMapDatastore()) }

func open(t testing.TB, state ds.Batching) *Store {
	t.Helper()
	s, err := Open(t.Context(), Options{Copies: blockstore.NewMem(), State: state})
	must.Succeed(t, err)
	return s
}

// write makes a file of the leaves' payloads.
func write(t testing.TB, leaves []block.Block) (path string) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must.Succeed(t, err)
	var all []byte
	for _, b := range leaves {
		data, _ := Payload(b)
		all = append(all, data...)
	}
	path = filepath.Join(dir, "file")
	must.Succeed(t, os.WriteFile(path, all, 0o600))
	return path
}

func track(t testing.TB, s *Store, path string, leaves []block.Block) *File {
	t.Helper()
	f, err := os.Open(path)
	must.Succeed(t, err)
	defer f.Close()
	file, err := s.Track(f, path)
	must.Succeed(t, err)
	offset := 0
	for _, b := range leaves {
		must.Succeed(t, file.Add(b, int64(offset)))
		data, _ := Payload(b)
		offset += len(data)
	}
	return file
}

// serves reports whether all three reads find b. They must agree, and return no other bytes.
func serves(t *testing.T, s *Store, b block.Block) bool {
	t.Helper()
	copied, ok := s.Copy([]byte("x"), b.Cid())
	got, err := s.Get(t.Context(), b.Cid())
	size, sizeErr := s.Size(t.Context(), b.Cid())
	if ok != (err == nil) || ok != (sizeErr == nil) || !ok && (string(copied) != "x" || !errors.Is(err, block.ErrNotFound)) {
		t.Fatalf("Copy: %v, Get: %v, Size: %v", ok, err, sizeErr)
	}
	if ok && (!bytes.Equal(copied[1:], b.RawData()) || !bytes.Equal(got.RawData(), b.RawData()) || size != b.Size()) {
		t.Fatal("other bytes were returned")
	}
	return ok
}

func records(t *testing.T, state ds.Batching) (n int) {
	t.Helper()
	for _, err := range ds.QueryIter(t.Context(), state, query.Query{}) {
		must.Succeed(t, err)
		n++
	}
	return n
}

func TestContract(t *testing.T) {
	storetest.Run(t, func(t *testing.T) blockstore.Store { return open(t, newState()) })
}

func TestReferencesLastUntilTheyAreDeleted(t *testing.T) {
	framed, err := block.New((&codec.Node{Type: codec.TypeFile, Data: []byte("hello"), Size: 5, HasSize: true, Mode: 0o644}).Encode(),
		block.Prefix{Codec: cid.DagProtobuf})
	must.Succeed(t, err)
	leaves, state := append(storetest.NewBlocks(t, 3, 1000), framed), newState()
	path := write(t, leaves)
	s := open(t, state)
	f := track(t, s, path, leaves)
	if !serves(t, s, framed) || serves(t, open(t, state), framed) {
		t.Fatal("an unsaved reference must be in memory alone")
	}
	must.Succeed(t, s.Save(t.Context(), f))
	must.Succeed(t, s.Save(t.Context(), track(t, s, path, leaves)))
	if n := records(t, state); n != 1+len(leaves) {
		t.Errorf("a file that was added twice has %d records", n)
	}
	must.Succeed(t, open(t, state).Delete(t.Context(), leaves[0].Cid()))
	s = open(t, state)
	for i, b := range leaves {
		if serves(t, s, b) != (i > 0) {
			t.Errorf("leaf %d after a restart", i)
		}
	}
	for c, err := range s.All(t.Context()) {
		must.Succeed(t, errors.Join(err, s.Delete(t.Context(), c)))
	}
	if files, size := s.Count(); records(t, state) != 0 || files != 0 || size != 0 {
		t.Errorf("%d records, %d files and %d bytes are left", records(t, state), files, size)
	}
}

// patch overwrites the start of a file, and keeps its size and modification time.
func patch(path string, data []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close(), os.Chtimes(path, info.ModTime(), info.ModTime()))
}

func TestChangedFilesAreNamedAndNeverServed(t *testing.T) {
	leaves := storetest.NewBlocks(t, 2, 1000)
	whole := slices.Concat(leaves[0].RawData(), leaves[1].RawData())
	for name, c := range map[string]struct {
		change func(path string) error
		want   error
		second bool // the second leaf is still served
		unix   bool
	}{
		"same size and time": {change: func(p string) error { return patch(p, []byte("other")) }, want: ErrChanged, second: true},
		"truncated":          {change: func(p string) error { return os.Truncate(p, 10) }, want: ErrChanged},
		"moved":              {change: func(p string) error { return os.Rename(p, p+"2") }, want: ErrGone},
		"appended":           {change: func(p string) error { return os.WriteFile(p, append(whole, 1), 0o600) }, second: true},
		"link to itself": {unix: true, want: ErrReplaced, change: func(p string) error {
			return errors.Join(os.Rename(p, p+"2"), os.Symlink(p+"2", p))
		}},
		"folder swapped for one with the same bytes": {unix: true, want: ErrReplaced, change: func(p string) error {
			dir := filepath.Dir(p)
			other := filepath.Dir(write(t, append(leaves, leaves[0])))
			return errors.Join(os.Rename(dir, dir+"2"), os.Symlink(other, dir))
		}},
	} {
		if c.unix && runtime.GOOS == "windows" {
			continue
		}
		s, path := open(t, newState()), write(t, leaves)
		track(t, s, path, leaves)
		must.Succeed(t, c.change(path))
		serves(t, s, leaves[0])
		_, err := s.Get(t.Context(), leaves[0].Cid())
		if e, _ := errors.AsType[*FileError](err); !errors.Is(err, c.want) || err != nil && e.Path != path {
			t.Errorf("%s: %v", name, err)
		}
		var v Survey
		s.Inspect(&v, leaves[0].Cid())
		s.Inspect(&v, leaves[1].Cid())
		if serves(t, s, leaves[1]) != c.second || v.Files != 1 || v.Path != path || (len(v.Problems) == 1) != (c.want != nil) {
			t.Errorf("%s: %+v", name, v)
		}
		if _, err := s.Known().Size(t.Context(), leaves[0].Cid()); err != nil {
			t.Errorf("%s: the block is not known: %v", name, err)
		}
	}
}

// A page that ends with its own CRC has the same CRC whatever it holds.
func TestChangeThatKeepsTheCRCIsNoticed(t *testing.T) {
	table := crc32.MakeTable(crc32.Castagnoli)
	page := func(text string) []byte {
		return binary.LittleEndian.AppendUint32([]byte(text), crc32.Checksum([]byte(text), table))
	}
	b, err := block.New(page("before"), block.Prefix{Codec: cid.Raw})
	must.Succeed(t, err)
	s, path := open(t, newState()), write(t, []block.Block{b})
	track(t, s, path, []block.Block{b})
	must.Succeed(t, patch(path, page("after!")))
	if crc32.Checksum(page("after!"), table) != crc32.Checksum(b.RawData(), table) || serves(t, s, b) {
		t.Error("the changed page is served, or has another CRC")
	}
}

func TestAnotherFileOrAReturningOneServes(t *testing.T) {
	leaves, state := storetest.NewBlocks(t, 1, 1000), newState()
	s, first, second := open(t, state), write(t, leaves), write(t, leaves)
	f := track(t, s, first, leaves)
	must.Succeed(t, s.Save(t.Context(), f, track(t, s, second, leaves)))
	must.Succeed(t, os.Remove(second))
	if !serves(t, s, leaves[0]) {
		t.Error("the first file is not used")
	}
	must.Succeed(t, os.Rename(first, first+"2"))
	if serves(t, s, leaves[0]) {
		t.Error("served without a file")
	}
	must.Succeed(t, errors.Join(f.Move(first+"2"), s.Save(t.Context(), f)))
	if !serves(t, open(t, state), leaves[0]) || len(s.At(filepath.Dir(first))) != 1 {
		t.Error("the move was not recorded")
	}
	must.Succeed(t, s.Forget(t.Context(), f))
	if serves(t, open(t, state), leaves[0]) {
		t.Error("a forgotten file is used")
	}
}

func TestTrackNeedsThePathOfTheOpenFile(t *testing.T) {
	leaves := storetest.NewBlocks(t, 1, 10)
	mine, other := write(t, leaves), write(t, leaves)
	f, err := os.Open(mine)
	must.Succeed(t, err)
	defer f.Close()
	for _, path := range []string{other, other + "-missing", filepath.Dir(other), "file", ""} {
		if _, err := open(t, newState()).Track(f, path); !errors.Is(err, ErrUnreachable) {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func TestForeignStateCannotNamePartsOfAChunk(t *testing.T) {
	state, parts, whole := newState(), storetest.NewBlocks(t, 2, 1), []block.Block{storetest.NewBlock(t, 9, 100)}
	old := open(t, state)
	must.Succeed(t, old.Save(t.Context(), track(t, old, write(t, parts), parts), track(t, old, write(t, whole), whole)))
	for _, own := range []bool{true, false} {
		s := open(t, newState())
		must.Succeed(t, s.Adopt(t.Context(), state, own, func(cids []cid.Cid) error {
			if s.Refers(cids[0]) {
				t.Error("a block is readable before it is prepared")
			}
			return nil
		}))
		if !serves(t, s, whole[0]) || serves(t, s, parts[0]) != own || serves(t, s, parts[1]) != own {
			t.Errorf("own: %v", own)
		}
	}
}

func TestOlderStateReplacesNoWorkingReference(t *testing.T) {
	leaves, older := storetest.NewBlocks(t, 2, 1000), newState()
	old, path := open(t, older), write(t, leaves[:1])
	must.Succeed(t, old.Save(t.Context(), track(t, old, path, leaves[:1])))
	must.Succeed(t, os.Rename(write(t, leaves), path))
	s := open(t, newState())
	must.Succeed(t, s.Save(t.Context(), track(t, s, path, leaves)))
	must.Succeed(t, s.Adopt(t.Context(), older, true, func([]cid.Cid) error { return nil }))
	if !serves(t, s, leaves[0]) {
		t.Error("the reference into the replaced file has prevailed")
	}
}

func TestFailedSaveCanBeRepeated(t *testing.T) {
	leaves, state := storetest.NewBlocks(t, 1, 10), newState()
	s := open(t, state)
	f := track(t, s, write(t, leaves), leaves)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Save(ctx, f) == nil || s.Save(t.Context(), f) != nil || !serves(t, open(t, state), leaves[0]) {
		t.Error("the reference was lost")
	}
}

func BenchmarkCopy(b *testing.B) {
	leaves := storetest.NewBlocks(b, 1, 1<<20)
	s := open(b, newState())
	track(b, s, write(b, leaves), leaves)
	buf := make([]byte, 0, 1<<20)
	b.SetBytes(1 << 20)
	for b.Loop() {
		if _, ok := s.Copy(buf, leaves[0].Cid()); !ok {
			b.Fatal("not served")
		}
	}
}
