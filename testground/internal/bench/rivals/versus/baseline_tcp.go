package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	barePort  = 4003
	bareServ  = "bare-serve" // words that make this program one end of a bare connection
	bareRead  = "bare-read"
	listening = "listening on " // a serving end prints it before its address
)

// bare plays one end of a bare TCP connection, for processes started in a namespace:
// "bare-serve ADDR BYTES" or "bare-read ADDR".
func bare(args []string) error {
	if args[0] == bareRead {
		conn, err := net.Dial("tcp", args[1])
		if err != nil {
			return err
		}
		defer conn.Close()
		start := time.Now()
		n, err := io.Copy(io.Discard, conn)
		fmt.Println(n, time.Since(start).Seconds())
		return err
	}
	size, err := strconv.ParseInt(args[2], 10, 64)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", args[1])
	if err != nil {
		return err
	}
	defer l.Close()
	fmt.Println(listening + args[1])
	conn, err := l.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = io.CopyN(conn, rand.NewChaCha8([32]byte{}), size)
	return err
}

// plainWAN is the share of the line, in percent, that a bare TCP connection uses for so many bytes.
func (v *versus) plainWAN(ctx context.Context, size int64) (share float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, wanPatience)
	defer cancel()
	near, far := v.wan.lab.Hosts()[0], v.wan.lab.Hosts()[1]
	serve := process.Command{Args: []string{bareServ, fmt.Sprintf("%s:%d", near.Addr(), barePort)}, On: near.Do}
	seconds, err := timeTransfer(ctx, "bare connection", size, serve, process.Command{Args: []string{bareRead}, On: far.Do})
	return v.wan.share(size, seconds), err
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
