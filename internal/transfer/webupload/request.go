package webupload

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"mime/multipart"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/transfer/inbox"
)

const (
	// unknownSize is that of a file which ends with its request.
	unknownSize = -1
	// textName is the file in which a text is saved.
	textName = "message.txt"
	// framingMax is how many bytes of a form may lie between two files.
	framingMax = 64 << 10
)

// A piece is the bytes of a file from an offset on.
type piece struct {
	inbox.Arrival
	offset, size int64 // size is that of the file
	resumable    bool
	isQuestion   bool // it has no bytes, and only asks for the offset
	isText       bool
	content      io.Reader
}

// shortPath is the path as it is kept and shown. A stranger's may be as long as a request's header.
func (p piece) shortPath() string { return fmt.Sprintf("%.200s", p.Path) }

// parsePiece reads the parameters of a PUT. Without "id", the body is the whole file.
//
//	id        not to be guessed, and the same for all pieces of a file
//	size      of the file, in bytes
//	offset    of the body in the file
//	modified  in Unix milliseconds; optional
//	sender    the same for all files of a folder; optional
//	text      present if the receiver should show the file
func parsePiece(r request) (piece, error) {
	query := r.URL.Query()
	p := piece{
		Arrival:   inbox.Arrival{Part: rand.Text(), Path: r.path, Sender: query.Get("sender")},
		size:      r.ContentLength,
		resumable: query.Has("id"),
		isText:    query.Has("text"),
		content:   r.body,
	}
	if millis, err := strconv.ParseInt(query.Get("modified"), 10, 64); err == nil && millis > 0 {
		p.Modified = time.UnixMilli(min(millis, time.Now().UnixMilli()))
	}

	if p.Path == "" {
		return p, errUnnamed
	}
	if r.Header.Get("Content-Range") != "" { // the rest of a file must not pass for all of it
		return p, errMalformed
	}
	if !p.resumable {
		return p, nil
	}

	size, sizeErr := strconv.ParseUint(query.Get("size"), 10, 63)
	offset, offsetErr := strconv.ParseUint(query.Get("offset"), 10, 63)
	if sizeErr != nil || offsetErr != nil || offset > size {
		return p, errMalformed
	}
	p.size = int64(size)
	p.offset = int64(offset)
	p.isQuestion = r.ContentLength == 0 && offset < size
	// All pieces of a file find the same part, whose name the sender cannot choose.
	p.Part = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %d", query.Get("id"), p.Path, size)))
	return p, nil
}

// readForm calls take for each file and text of a multipart form, as it streams in. It skips the bytes that take
// leaves, up to skipMax in all.
func readForm(r request, skipMax int64, take func(piece) error) error {
	// source limits the bytes between two files. The limit is lifted while a file is read.
	_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // without a boundary, the first part fails
	source := &io.LimitedReader{R: r.body, N: framingMax}
	form := multipart.NewReader(source, params["boundary"])
	sender := rand.Text()

	for {
		part, err := form.NextRawPart()
		if err == io.EOF && source.N > 0 {
			_, err := io.Copy(io.Discard, source)
			return err
		} else if err != nil {
			return formError(err)
		}

		_, field, err := mime.ParseMediaType(part.Header.Get("Content-Disposition")) // FileName would drop the folders
		if err != nil {
			return errMalformed
		}
		content := bufio.NewReader(formPart{part})
		name, isFile := field["filename"]
		if _, err := content.Peek(1); err == io.EOF && name == "" { // a field that was left empty
			continue
		}
		name = strings.ReplaceAll(name, "%22", `"`) // as HTML encodes a form; an encoded line break is better left so
		if !isFile {
			name = textName
		}

		source.N = math.MaxInt64 // take has the limit
		arrival := inbox.Arrival{Part: rand.Text(), Path: name, Sender: sender}
		if err := take(piece{Arrival: arrival, size: unknownSize, isText: !isFile, content: content}); err != nil {
			return err
		}

		skipped, err := io.CopyN(io.Discard, content, skipMax)
		if err != io.EOF {
			return cmp.Or[error](err, errSkipped)
		}
		skipMax = max(skipMax-skipped, 1)
		source.N = framingMax
	}
}

// formPart turns the parser's errors into refusals.
type formPart struct{ io.Reader }

func (f formPart) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = formError(err)
	}
	return n, err
}

func formError(err error) error {
	if errors.Is(err, errStalled) {
		return errStalled
	}
	return errMalformed
}
