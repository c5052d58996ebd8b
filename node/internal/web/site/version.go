package site

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/content/webfile"
	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/unixfs"
)

// An edition names the exact bytes of a download.
type edition struct {
	root unixfs.Link
	date time.Time // of a folder's entries that record none
}

func (e edition) suffix() string {
	if e.root.Type != unixfs.TypeDir {
		return ""
	}
	return fmt.Sprint(".zip2.", max(e.date.Unix(), 0))
}

func (e edition) tag() string { return `"` + e.root.Cid.String() + e.suffix() + `"` }

// version is a short name for an address.
func (e edition) version() string {
	sum := sha256.Sum256(append(e.root.Cid.Bytes(), e.suffix()...))
	return hex.EncodeToString(sum[:4])
}

// ranges returns the ranges of the edition that a request may have; none means all of it. The error is errChanged if the
// client may hold a part of another edition. Status 200 would corrupt its file: wget then skips as many bytes as it has,
// and appends the rest.
func (e edition) ranges(r *http.Request, live bool) ([]webfile.Range, error) {
	ranges, ok := webfile.ParseRanges(r)
	version, ifMatch, ifRange := r.URL.Query().Get("version"), r.Header.Get("If-Match"), r.Header.Get("If-Range")
	switch {
	case ifMatch != "" && ifMatch != "*" && !strings.Contains(ifMatch, e.tag()):
		return nil, errChanged
	case ifRange != "" && ifRange != e.tag(): // such a client starts anew
		return nil, nil
	case !ok:
		return nil, errBadRange
	case ifRange == e.tag(), strings.Contains(ifMatch, e.tag()), version == e.version():
		return ranges, nil
	case len(ranges) == 0 && webpage.FromBrowser(r): // its page is old, but it resumes only with the tag
		return nil, nil
	case version != "":
		return nil, errChanged
	case !live:
		return ranges, nil
	case len(ranges) > 0 && ranges[0].First != 0:
		return nil, errChanged
	}
	return nil, nil
}
