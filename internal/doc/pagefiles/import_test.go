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
