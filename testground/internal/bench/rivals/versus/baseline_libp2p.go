package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	id "github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/fsio/directio"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	streamServ     = "stream-serve" // words that make this program one end of a libp2p stream
	streamRead     = "stream-read"
	streamProtocol = "/p2pnode/versus/stream"

	streamWriteSize = 64<<10 - 12 // bytes; with its header, the largest frame of yamux
	storeSize       = 1 << 20     // bytes that are hashed and written at once: a default block
	storesMax       = 8           // concurrent writes, so that the stream does not wait for the disk
)

// stream plays one end of a libp2p stream over TCP, with what libp2p does by default:
// "stream-serve FILE BYTES" or "stream-read FILE BYTES ADDR". A reader whose FILE is "" discards the bytes.
func stream(ctx context.Context, args []string) error {
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableRelay(), libp2p.DisableMetrics())
	if err != nil {
		return err
	}
	defer h.Close()
	size, err := strconv.ParseInt(args[2], 10, 64)
	if err != nil {
		return err
	}
	if args[0] == streamServ {
		f, err := os.Open(args[1])
		if err != nil {
			return err
		}
		defer f.Close()
		h.SetStreamHandler(streamProtocol, func(s network.Stream) {
			defer s.Close()
			_, _ = io.CopyBuffer(s, io.LimitReader(f, size), make([]byte, streamWriteSize)) // the reader counts
		})
		fmt.Printf(listening+"%s/p2p/%s\n", h.Addrs()[0], h.ID())
		<-ctx.Done()
		return nil
	}
	from, err := id.AddrInfoFromString(args[len(args)-1])
	if err != nil {
		return err
	}
	if err := h.Connect(ctx, *from); err != nil {
		return err
	}
	start := time.Now()
	s, err := h.NewStream(ctx, from.ID, streamProtocol)
	if err != nil {
		return err
	}
	if args[1] == "" {
		_, err = io.CopyN(io.Discard, s, size)
	} else {
		err = store(args[1], s, size)
	}
	fmt.Println(size, time.Since(start).Seconds())
	return err
}

// store does the least that a download must: it hashes size bytes of r, writes them past the page cache, and syncs them.
func store(path string, r io.Reader, size int64) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil { // writes that extend a file take turns
		return err
	}
	var stores errgroup.Group
	free := make(chan []byte, storesMax)
	for range storesMax {
		free <- make([]byte, storeSize)
	}
	for off := int64(0); off < size && err == nil; off += storeSize {
		buf := (<-free)[:min(storeSize, size-off)]
		_, err = io.ReadFull(r, buf)
		stores.Go(func() error {
			defer func() { free <- buf }()
			sha256.Sum256(buf)
			w := directio.NewWriter(f)
			return errors.Join(w.WriteAt([][]byte{buf}, off), w.Close())
		})
	}
	return errors.Join(err, stores.Wait(), f.Sync())
}

// plainStream is the rate, in MB/s, at which a libp2p stream carries the large file at path over loopback. The reader
// stores it at out, unless that is "".
func (v *versus) plainStream(ctx context.Context, path, out string) (rate float64, err error) {
	if err := settle(ctx); err != nil {
		return 0, err
	}
	defer os.Remove(out)
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	serve, read := process.Command{Args: []string{streamServ, path}}, process.Command{Args: []string{streamRead, out, strconv.FormatInt(v.size, 10)}}
	seconds, err := timeTransfer(ctx, "libp2p stream", v.size, serve, read)
	return float64(v.size) / mb / seconds, err
}
