package p2pnode

import (
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// A package compiles the methods of each generic type that it can reach, even through unexported fields and signatures.
// One such path from node.Node to Pebble doubles the time that each of its users takes to compile.
func TestUserCompilesFewFunctions(t *testing.T) {
	testbed.Long(t)
	const functionsMax = 1250 // a tenth above the present count; most are one-line wrappers

	goTool := process.Machine{T: t, Program: []string{"go"}, Patience: time.Hour} // it may have to compile all dependencies
	object := goTool.Do("list", "-export", "-f", "{{.Export}}", "./testdata/user")
	functions := strings.Count(goTool.Do("tool", "nm", object), " T ")
	if functions == 0 || functions > functionsMax {
		t.Errorf("go tool nm %s lists %d functions, want 1 to %d: see \"Generic types\" in STYLE.md", object, functions, functionsMax)
	}
}
