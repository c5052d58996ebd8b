package gateway

import (
	"io"
	"strconv"

	"github.com/p2pnode/p2pnode/internal/base/recycle"
)

// writeSize is how many bytes of a body go to the client at once. boxo would make a system call for every 32 KiB.
const writeSize = 256 << 10

// copyLarge copies in writes of up to writeSize. They come from a buffer of their own, so that a paused client keeps no
// leaf in memory.
func copyLarge(w io.Writer, r io.Reader, buffers *recycle.Pool) (int64, error) {
	room, buffer := buffers.Get(writeSize)
	n, err := io.CopyBuffer(struct{ io.Writer }{w}, r, room)
	if err == nil { // HTTP/2 may still read the bytes of a failed write
		buffer.Release()
	}
	return n, err
}

// A fileBody is a file that boxo answers with. boxo offers no way to choose the size of its writes. So once it has sent
// the header, the next Read sends the rest of the response itself, and reports the end.
type fileBody struct {
	*download
	out *response // nil if nothing is sent
}

func (b fileBody) Read(p []byte) (int, error) {
	left := b.out.unsent()
	if left <= int64(len(p)) {
		return b.download.Read(p)
	}
	if _, err := copyLarge(b.out, io.LimitReader(b.download, left), b.out.buffers); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

// unsent returns how many bytes the header has promised that are not written yet, or 0 if it has promised none.
func (w *response) unsent() int64 {
	if w == nil || w.status == 0 || w.outcome != sent {
		return 0
	}
	promised, err := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64)
	if err != nil {
		return 0
	}
	return promised - w.written
}

// A carBody is a CAR that boxo answers with.
type carBody struct {
	io.ReadCloser
	buffers *recycle.Pool
}

// WriteTo implements io.WriterTo, which boxo's io.Copy prefers.
func (b carBody) WriteTo(w io.Writer) (int64, error) { return copyLarge(w, b.ReadCloser, b.buffers) }
