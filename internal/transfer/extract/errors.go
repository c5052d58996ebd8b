package extract

import (
	"errors"
	"fmt"
	"strings"
)

// conflictsShown is how many conflicts an error names.
const conflictsShown = 10

var errNoEntry = errors.New("extract: no entry was received")

// ConflictError reports entries that cannot be written. The target is unchanged.
type ConflictError struct {
	Path  string
	first []string
	count int
}

func (e *ConflictError) add(at, obstacle string) {
	if obstacle == "" {
		return
	}
	e.count++
	if e.count <= conflictsShown {
		e.first = append(e.first, fmt.Sprintf("%s (%s)", at, obstacle))
	}
}

func (e *ConflictError) Error() string {
	list := strings.Join(e.first, ", ")
	if more := e.count - len(e.first); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return "update " + e.Path + ": cannot write " + list
}

// NameError reports a name in the tree that must not reach the file system.
type NameError struct{ Path, What string }

func (e *NameError) Error() string { return "extract " + e.Path + ": " + e.What }

// LinkError reports that the whole tree is one symbolic link, and links are not wanted.
type LinkError struct{ Path, Target string }

func (e *LinkError) Error() string {
	return "get " + e.Path + ": not a file, but a symbolic link to " + e.Target
}

// TargetError reports a target of the wrong kind: a file where a folder should go, or a
// folder for a file that has no usable name.
type TargetError struct {
	Path  string
	IsDir bool
}

func (e *TargetError) Error() string {
	if e.IsDir {
		return e.Path + " is a directory"
	}
	return e.Path + " exists and is not a directory"
}
