package main

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// listening is printed by a serving end, before its address.
const listening = "listening on "

// plainWAN is the share of the line, in percent, that a bare TCP connection uses for so many bytes.
func (v *versus) plainWAN(ctx context.Context, size int64) (share float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, wanPatience)
	defer cancel()
	began := time.Now()
	err = new(plainTCP).download(ctx, v.wan.lab.Hosts()[0], v.wan.lab.Hosts()[1], size)
	connected := time.Since(began) - v.wan.rtt // the daemons are connected beforehand too
	return v.wan.share(size, connected.Seconds()), err
}

// timeTransfer runs this program as both ends of a connection, and returns the seconds that size bytes take.
// It appends the size to the server's arguments, and the server's address to the reader's.
func timeTransfer(ctx context.Context, name string, size int64, serve, read process.Command) (float64, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	serve.Path, serve.Args = self, append(serve.Args, strconv.FormatInt(size, 10))
	server, err := process.Start(ctx, serve)
	if err != nil {
		return 0, err
	}
	defer server.Kill()
	line, err := server.Await(ctx, func(s string) bool { return strings.HasPrefix(s, listening) })
	if err != nil {
		return 0, err
	}
	read.Path, read.Args = self, append(read.Args, strings.TrimPrefix(line, listening))
	out, err := process.Run(ctx, read)
	if err != nil {
		return 0, err
	}
	words := strings.Fields(out)
	if len(words) != 2 || words[0] != strconv.FormatInt(size, 10) {
		return 0, errors.New(name + ": incomplete: " + out)
	}
	return strconv.ParseFloat(words[1], 64)
}
