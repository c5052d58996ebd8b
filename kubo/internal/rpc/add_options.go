package rpc

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

const (
	// chunkSizeMax is Kubo's largest chunk, in bytes. It leaves room for the dag-pb node around it.
	chunkSizeMax = block.SizeMax - 256
	// pinNameSizeMax is the longest name of a pin, in bytes.
	pinNameSizeMax = 255
)

func (s *server) addCommands() map[string]command {
	return map[string]command{"add": {
		run: s.add, argsMax: many, body: bodyFiles, // some clients send the files' names as arguments too
		bools:   "wrap-with-directory|w only-hash|n pin progress|p silent raw-leaves empty-dirs|E preserve-mode preserve-mtime",
		ints:    "cid-version max-file-links max-hamt-fanout mode mtime mtime-nsecs",
		texts:   "hash chunker|s pin-name to-files",
		refused: "trickle|t inline nocopy max-directory-links",
	}}
}

// checkAdd refuses options that contradict each other, in Kubo's words.
func checkAdd(o options) error {
	onlyHash := o.bool("only-hash", false)
	switch {
	case onlyHash && o.has("to-files"):
		return errors.New("only-hash and to-files options are not compatible")
	case o.bool("wrap-with-directory", false) && o.has("to-files"):
		return errors.New("wrap-with-directory and to-files options are not compatible")
	case (onlyHash || !o.bool("pin", true)) && o.has("pin-name"):
		return errors.New("pin-name option requires pin to be set")
	case o.int("mtime-nsecs", 0) != 0 && o.int("mtime", 0) == 0:
		return errors.New(`option "mtime-nsecs" requires "mtime" to be provided as well`)
	case o.int("mtime-nsecs", 0) < 0 || o.int("mtime-nsecs", 0) >= int64(time.Second):
		return errors.New("mtime nanoseconds must be in range [1, 999999999]")
	case o.int("mode", 0) < 0:
		return errors.New("mode must not be negative")
	case hasMetadata(o) && o.bool("raw-leaves", false):
		return errors.New("raw-leaves can't be used with UnixFS metadata like mode or modification time")
	}
	return checkPinName(o.text("pin-name", ""))
}

func checkPinName(name string) error {
	if len(name) > pinNameSizeMax {
		return fmt.Errorf("pin name is %d bytes (max %d bytes)", len(name), pinNameSizeMax)
	}
	return nil
}

func hasMetadata(o options) bool {
	return o.bool("preserve-mode", false) || o.bool("preserve-mtime", false) || o.int("mode", 0) != 0 || o.int("mtime", 0) != 0
}

// metadataOf returns the mode and time to record for a part.
func metadataOf(o options, p part) (mode fs.FileMode, mtime time.Time) {
	mode = fs.FileMode(o.int("mode", 0))
	if mode == 0 && o.bool("preserve-mode", false) {
		mode = p.mode
	}
	if seconds := o.int("mtime", 0); seconds != 0 {
		mtime = time.Unix(seconds, o.int("mtime-nsecs", 0))
	} else if o.bool("preserve-mtime", false) {
		mtime = p.mtime
	}
	return mode, mtime
}

// profileOf returns the profile that gives Kubo's CIDs. Version 1 is not the profile v1-2025: it keeps the chunks and
// the width of version 0.
func profileOf(o options) (p build.Profile, err error) {
	p = build.V0_2015
	if p.Hash, err = parseHash(o.text("hash", "")); err != nil {
		return p, err
	}
	if p.Hash == multihash.IDENTITY {
		return p, unsupported("add with the identity hash")
	}

	// CIDv0 is the default, but any other hash function than sha2-256 implies CIDv1.
	switch version := o.int("cid-version", -1); {
	case version < -1 || version > 1:
		return p, fmt.Errorf("unknown CID version: %d", version)
	case version == 0 && p.Hash != multihash.SHA2_256:
		return p, errors.New("CIDv0 only supports sha2-256")
	default:
		p.V0 = version != 1 && p.Hash == multihash.SHA2_256
	}

	// Raw leaves are the default of CIDv1. A raw block cannot record a mode or a time, so those options turn them off.
	p.Leaves = build.WrappedLeaves
	if o.bool("raw-leaves", !p.V0) && !hasMetadata(o) {
		p.Leaves = build.RawLeaves
	}

	if links := o.int("max-file-links", 0); links < 0 || links == 1 || links > 1<<13 {
		return p, fmt.Errorf("max-file-links must be between 2 and %d", 1<<13)
	} else if links != 0 {
		p.LinksMax = int(links)
	}
	fanout := o.int("max-hamt-fanout", int64(p.ShardFanout))
	if fanout < 8 || fanout > 1024 || bits.OnesCount64(uint64(fanout)) != 1 {
		return p, errors.New("max-hamt-fanout must be a power of 2 between 8 and 1024")
	}
	p.ShardFanout = int(fanout)

	if chunker := o.text("chunker", ""); chunker != "" && chunker != "default" {
		p.ChunkSize, err = parseChunker(chunker)
	}
	return p, err
}

func parseChunker(text string) (size int, _ error) {
	number, fixed := strings.CutPrefix(text, "size-")
	if !fixed {
		return 0, unsupported(fmt.Sprintf("the chunker %.60q, only size-BYTES", text))
	}
	size, err := strconv.Atoi(number)
	if err != nil || size < 1 || size > chunkSizeMax {
		return 0, fmt.Errorf("use the chunker %.60q: its size must be between 1 and %d bytes", text, chunkSizeMax)
	}
	return size, nil
}
