package config

import (
	"bufio"
	"bytes"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
)

// readText reads a file that a person has written for this program, as UTF-8 with line ends that a
// parser knows. Windows' editors and shells put a byte order mark in front, or write UTF-16.
func readText(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	data = bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))
	r, _ := FromUTF16(bytes.NewReader(data))
	if data, err = io.ReadAll(r); err != nil {
		return nil, err
	}
	if !bytes.Contains(data, []byte("\n")) && !bytes.Contains(data, []byte(pskBinary)) { // as on old Macs
		data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	}
	return data, nil
}

// FromUTF16 converts r to UTF-8 if it begins with a UTF-16 byte order mark, and reports whether it does. Other
// input passes through unchanged.
func FromUTF16(r io.Reader) (io.Reader, bool) {
	buf := bufio.NewReader(r)
	start, _ := buf.Peek(2) // what goes wrong is for whoever reads on
	if mark := string(start); mark != "\xff\xfe" && mark != "\xfe\xff" {
		return buf, false
	}
	return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(buf), true
}
