package pagefiles

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// refusesAfter checks that an import takes some files of one size in a folder, and refuses the next.
func refusesAfter(t *testing.T, want int, folder string, size int64) {
	taken := 0
	files := func(yield func(File, error) bool) {
		for taken <= want && yield(File{folder + "/" + strconv.Itoa(taken), size, strings.NewReader("")}, nil) {
			taken++
		}
	}
	attach := func(context.Context, io.Reader, string) (commit.Blob, error) { return commit.Blob{}, nil }

	im := &importer{json: make(map[string][]byte), blobs: make(map[string]commit.Blob)}
	if err := im.read(t.Context(), files, attach); taken != want || !errors.Is(err, ErrMalformed) {
		t.Errorf("the import has taken %d files, want %d: %v", taken, want, err)
	}
}

func TestImportLimitsItsJSON(t *testing.T) { refusesAfter(t, 4, pagesFolder, jsonSizeMax/4) }

func TestImportLimitsItsFiles(t *testing.T) {
	testbed.Long(t)
	refusesAfter(t, filesMax, attachmentsFolder, 0)
}

func TestManifestNamesAFieldOfTheWrongType(t *testing.T) {
	_, err := parseManifest([]byte(`{"format":"1"}`))
	if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), `"format" takes no string`) {
		t.Errorf("the error is %v", err)
	}
}

// endless repeats a pattern, and counts the bytes that are read.
type endless struct {
	pattern string
	read    int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.pattern[(e.read+i)%len(e.pattern)]
	}
	e.read += len(p)
	return len(p), nil
}

func TestHugePageIsRefusedUnparsed(t *testing.T) {
	text := &endless{pattern: "some words "}
	_, err := readJSON(File{"pages/a.json", 500 << 20, io.MultiReader(strings.NewReader(`{"text": "`), text)}, jsonSizeMax)
	if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), "pages/a.json") || text.read > 65<<20 {
		t.Errorf("after %d MiB: %v", text.read>>20, err)
	}
}

func TestSpellingDoesNotCountAgainstPage(t *testing.T) {
	var m pageMeter
	for _, b := range []byte("{\n    \"a b\": \"\\u00e9\\\"\\\\\" \r\n}") {
		if _, err := m.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	if want := len(`{"a b":"123"}`); m.size != want {
		t.Errorf("%d bytes, want %d", m.size, want)
	}
}
