package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"time"
)

// plainWrite is the time, in seconds, that it takes to write and fsync b.
func (v *versus) plainWrite(b []byte) (float64, error) {
	start := time.Now()
	f, err := os.CreateTemp(v.dir, "plain")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(b)
	err = errors.Join(err, f.Sync(), f.Close())
	return time.Since(start).Seconds(), err
}

// plainHash is the time, in seconds, that it takes to hash b on all cores.
func plainHash(b []byte) float64 {
	start := time.Now()
	var all sync.WaitGroup
	cores := runtime.NumCPU()
	for i := range cores {
		all.Go(func() { sha256.Sum256(b[i*len(b)/cores : (i+1)*len(b)/cores]) })
	}
	all.Wait()
	return time.Since(start).Seconds()
}

// plainCopy is the rate, in MB/s, at which a bare TCP connection over loopback brings the file at
// path into another file.
func (v *versus) plainCopy(path string) (rate float64, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	sent := make(chan error, 1)
	go func() { sent <- serveFile(listener, path) }()
	out, err := os.CreateTemp(v.dir, "plain")
	if err != nil {
		return 0, err
	}
	defer os.Remove(out.Name())
	start := time.Now()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	n, err := io.Copy(out, conn)
	err = errors.Join(err, out.Close(), <-sent)
	return float64(n) / mb / time.Since(start).Seconds(), err
}

func serveFile(l net.Listener, path string) error {
	conn, err := l.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(conn, f)
	return err
}

// plainTree is the time, in seconds, that it takes to unpack a tar and to sync its file system once.
func (v *versus) plainTree(ctx context.Context, archive string) (float64, error) {
	out, err := os.MkdirTemp(v.dir, "plain")
	if err != nil {
		return 0, err
	}
	defer empty(out)
	if err := settle(ctx); err != nil {
		return 0, err
	}
	start := time.Now()
	err = errors.Join(tool(ctx, "tar", "-xf", archive, "-C", out), tool(ctx, "sync", "-f", out))
	return time.Since(start).Seconds(), err
}
