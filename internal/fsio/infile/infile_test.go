package infile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func random(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func open(t *testing.T, name string, offset int64) *Reader {
	t.Helper()
	f, err := os.Open(name)
	must.Succeed(t, err)
	t.Cleanup(func() { f.Close() })
	_, err = f.Seek(offset, io.SeekStart)
	must.Succeed(t, err)
	r, err := NewReader(f)
	must.Succeed(t, err)
	return r
}

func TestChangesDuringRead(t *testing.T) {
	const size = 4 * smallSize
	old := random(1, size)
	past := time.Now().Add(-time.Hour)
	save := func(parts ...[]byte) func(string) error {
		return func(name string) error { return os.WriteFile(name, slices.Concat(parts...), 0o600) }
	}
	for what, c := range map[string]struct {
		change   func(name string) error
		fails    bool
		unixOnly bool
	}{
		"nothing":        {change: func(string) error { return nil }},
		"appended":       {change: save(old, []byte("more"))},
		"touched":        {change: func(name string) error { return os.Chtimes(name, time.Now(), time.Now()) }},
		"removed":        {change: os.Remove, unixOnly: true},
		"emptied":        {change: save(), fails: true},
		"a byte shorter": {change: save(old[:size-1]), fails: true},
		"same size":      {change: save(random(2, size)), fails: true},
		"first byte":     {change: save([]byte{^old[0]}, old[1:]), fails: true},
		"longer":         {change: save(random(2, 2*size)), fails: true},
		"inserted ahead": {change: save(old[:size/2], []byte("new"), old[size/2:]), fails: true},
		"time set back": {fails: true, unixOnly: true, change: func(name string) error {
			return errors.Join(save([]byte{^old[0]}, old[1:])(name), os.Chtimes(name, past, past))
		}},
	} {
		if c.unixOnly && runtime.GOOS == "windows" {
			continue
		}
		name := filepath.Join(t.TempDir(), "file")
		must.Succeed(t, errors.Join(save(old)(name), os.Chtimes(name, past, past)))
		r := open(t, name, 0)
		head := make([]byte, 1000)
		_, err := io.ReadFull(r, head)
		must.Succeed(t, errors.Join(err, c.change(name)))
		rest, err := io.ReadAll(r)
		if c.fails && (!errors.Is(err, ErrChanged) || !strings.Contains(err.Error(), name)) ||
			!c.fails && (err != nil || !bytes.Equal(append(head, rest...), old)) {
			t.Errorf("%s: %d of %d bytes, %v", what, len(head)+len(rest), size, err)
		}
	}
}

// Standard input may be a file of which another program has read a part.
func TestReadsFromTheOffset(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	must.Succeed(t, os.WriteFile(name, []byte("header body"), 0o600))
	for offset, want := range map[int64]string{7: "body", 11: "", 20: ""} {
		r := open(t, name, offset)
		r.recent = true // forces the second read
		if got, err := io.ReadAll(r); err != nil || string(got) != want {
			t.Errorf("from %d: %q, %v", offset, got, err)
		}
	}
}

func TestGeneratedFiles(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has these files")
	}
	for _, name := range []string{"/proc/self/io", "/sys/devices/system/cpu/online"} { // of size 0, and of a page
		if _, err := os.Stat(name); err != nil {
			t.Skip(err)
		}
		r := open(t, name, 0)
		r.recent = true
		if got, err := io.ReadAll(r); err != nil || len(got) == 0 {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
