//go:build !linux

package main

import (
	"errors"
	"io/fs"
)

func isolate() error { return errors.New("make a network namespace: only Linux has them") }

func allocated(info fs.FileInfo) int64 { return info.Size() }
