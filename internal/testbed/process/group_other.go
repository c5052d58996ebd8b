//go:build !unix

package process

import "os/exec"

func leadGroup(*exec.Cmd) (kill func()) { return func() {} }
