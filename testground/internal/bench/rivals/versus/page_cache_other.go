//go:build !linux

package main

import (
	"errors"
	"os"
)

func dropPages(*os.File) error {
	return errors.New("the rows of a cold disk need Linux: leave them out with -rows 'repo|peer'")
}
