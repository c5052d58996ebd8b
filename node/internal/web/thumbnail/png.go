package thumbnail

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
)

const pngSignature = "\x89PNG\r\n\x1a\n"

// openPNG returns the Exif data of a PNG, and the file without the other metadata, which may be of any size. Like a
// browser, it looks only at the chunks before the pixels:
//
//	length of the content (4), type (4), content, checksum (4)
//
// The decoder meets any error again.
func openPNG(file *bufio.Reader) (e exif, _ io.Reader) {
	const headSize, checksumSize = 8, 4
	kept := bytes.NewBufferString(pngSignature)
	_, _ = file.Discard(len(pngSignature))

	for {
		head, err := file.Peek(headSize)
		if err != nil || string(head[4:]) == "IDAT" {
			return e, io.MultiReader(kept, file)
		}

		kind := string(head[4:])
		chunk := io.LimitReader(file, headSize+int64(binary.BigEndian.Uint32(head))+checksumSize)
		switch kind {
		case "IHDR", "PLTE", "tRNS":
			_, _ = io.CopyN(kept, chunk, int64(headerSizeMax-kept.Len()))
		case "eXIf":
			content, _ := io.ReadAll(io.LimitReader(chunk, headerSizeMax))
			e = readExif(from(content, headSize))
		}
		_, _ = io.Copy(io.Discard, chunk)
	}
}
