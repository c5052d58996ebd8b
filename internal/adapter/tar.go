package adapter

import (
	"archive/tar"
	"strconv"
)

// The PAX records of the tar that an add sends.
const (
	// PAXChangeTime belongs to a lent file. The add fails unless the file has that change time, in Unix nanoseconds,
	// after it was read.
	PAXChangeTime = "P2PNODE.ctime"
	// PAXCid and PAXTsize make an entry stand for a stored DAG.
	PAXCid   = "P2PNODE.cid"
	PAXTsize = "P2PNODE.tsize"
)

// PAXUnsent marks a file in the tar of a get: see assemble.Entry.Unsent. A get asks for it by naming a sender, or Anyone.
const (
	PAXUnsent = "P2PNODE.unsent"
	Anyone    = "anyone"
)

// StoredHeader returns the tar entry for a stored DAG of tsize bytes.
func StoredHeader(name, cid string, tsize uint64) *tar.Header {
	records := map[string]string{PAXCid: cid, PAXTsize: strconv.FormatUint(tsize, 10)}
	return &tar.Header{Name: name, Typeflag: tar.TypeReg, Format: tar.FormatPAX, PAXRecords: records}
}
