package archive

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/car"
)

// An archive with attachments has two parts. A reader of the history, in any release, ignores the second.
//
//	CARv2   without an index; it holds the CARv1 of Write
//	CARv1   whose root is the empty inline block; it holds the attachments' blocks, each parent before its children

// attachmentsHeader returns the header of the second part.
func attachmentsHeader() []byte {
	var header bytes.Buffer
	_ = car.WriteHeader(&header, cid.NewCidV1(cid.Raw, []byte{0, 0})) // that CID is short, and a buffer never fails
	return header.Bytes()
}

// WriteBeforeAttachments writes the output of [Write] so that the blocks of attachments can follow it, as sections of a CAR.
func WriteBeforeAttachments(w io.Writer, history []byte) error {
	for _, part := range [][]byte{car.HeaderV2(int64(len(history))), history, attachmentsHeader()} {
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// Split reads an archive in two steps, so that attachments of any size need no memory. Pass history to [Read] first. The
// blocks of the attachments follow, and each hashes to its CID.
func Split(r io.Reader) (history io.Reader, attachments iter.Seq2[block.Block, error]) {
	in := bufio.NewReaderSize(r, bufferSize)
	history = in
	head, _ := in.Peek(car.HeaderSizeV2) // Read finds that a shorter stream is no archive
	if end, ok := car.EndV2(head); ok {
		history = io.LimitReader(in, end)
	}

	return history, func(yield func(block.Block, error) bool) {
		// Another program's CARv2 may end with an index.
		header := attachmentsHeader()
		if start, _ := in.Peek(len(header)); len(start) == 0 || !bytes.HasPrefix(header, start) {
			return
		}

		sections, err := car.NewReader(in)
		if err != nil {
			yield(block.Block{}, fmt.Errorf("read attachments: %w: %w", ErrMalformed, err))
			return
		}
		for {
			b, err := next(sections)
			if errors.Is(err, io.EOF) || !yield(b, err) || err != nil {
				return
			}
		}
	}
}
