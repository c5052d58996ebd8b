//go:build !linux && !darwin

package outfile

import "os"

func listAttrs(string) []string              { return nil }
func getAttr(_, _ string) []byte             { return nil }
func setAttr(*os.File, string, []byte) error { return nil }
