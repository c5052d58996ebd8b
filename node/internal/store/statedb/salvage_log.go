package statedb

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Pebble's reader of logs stops at the first damaged chunk, so readLog finds the chunks itself. Package record
// documents them:
//
//	CRC (4) | size of the payload (2) | type (1) | log number (4) | sync offset (8) | payload
//
// The CRC covers all that follows the size. A batch is one full chunk, or a first, some middle and a last one.
const (
	chunkSizeOffset   = 4
	chunkTypeOffset   = 6
	chunkNumberOffset = 7
	chunkHeaderSize   = 19
	// chunkSizeMax is the size of the blocks that no chunk crosses. It bounds the cost of a false start.
	chunkSizeMax = 32 << 10
)

// Types of chunks.
const (
	chunkFull = 9 + iota
	chunkFirst
	chunkMiddle
	chunkLast
)

// readLog calls visit with each batch of a log whose chunks are all intact.
func readLog(path string, visit func(batch []byte)) error {
	number, err := strconv.ParseUint(strings.TrimSuffix(filepath.Base(path), logExt), 10, 32)
	if err != nil {
		return nil // no file of Pebble's
	}
	log, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var batch []byte // the chunks so far; nil outside a batch
	for len(log) >= chunkHeaderSize {
		kind, payload, ok := parseChunk(log, uint32(number))
		if !ok {
			log, batch = log[1:], nil
			continue
		}
		log = log[chunkHeaderSize+len(payload):]
		switch {
		case kind == chunkFull || kind == chunkFirst:
			batch = append([]byte{}, payload...)
		case batch != nil:
			batch = append(batch, payload...)
		}
		if batch != nil && (kind == chunkFull || kind == chunkLast) {
			visit(batch)
			batch = nil
		}
	}
	return nil
}

// parseChunk returns the chunk at the start of data, if it is intact. A reused file still has chunks of other logs.
func parseChunk(data []byte, logNumber uint32) (kind byte, payload []byte, ok bool) {
	kind = data[chunkTypeOffset]
	if kind < chunkFull || kind > chunkLast || binary.LittleEndian.Uint32(data[chunkNumberOffset:]) != logNumber {
		return 0, nil, false
	}
	end := chunkHeaderSize + int(binary.LittleEndian.Uint16(data[chunkSizeOffset:]))
	if end > min(len(data), chunkSizeMax) || crc32c(data[chunkTypeOffset:end]) != storedCRC(data) {
		return 0, nil, false
	}
	return kind, data[chunkHeaderSize:end], true
}
