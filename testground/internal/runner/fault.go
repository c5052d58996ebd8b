package runner

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	stackSize  = 8 << 10   // bytes of a printed stack, generously
	dumpMax    = 256 << 20 // bytes of all stacks
	peersShown = 5         // hundreds tend to fail for one reason
	stacksMax  = 100       // stacks in one fault's trace
)

// fault is a failure that is attributed to particular goroutines.
type fault struct {
	what  string // the message, which names their peers
	peer  string // the first of those, or empty
	trace string
	leak  bool
}

func (f *fault) Error() string { return f.what }

// blame builds a fault from a message and the stacks of the responsible goroutines.
func blame(what string, stacks []string) *fault {
	f := &fault{what: what}
	var peers []string
	for i, stack := range stacks {
		if m := peerLabel.FindStringSubmatch(stack); m != nil && !slices.Contains(peers, "peer "+m[1]) {
			peers = append(peers, "peer "+m[1])
		}
		if i < stacksMax {
			f.trace += strings.TrimSpace(stack) + "\n\n"
		}
	}
	if len(peers) > peersShown {
		peers = append(peers[:peersShown], fmt.Sprintf("and %d more", len(peers)-peersShown))
	}
	if len(peers) > 0 {
		f.peer, f.what = peers[0], fmt.Sprintf("%s (%s)", what, strings.Join(peers, ", "))
	}
	return f
}

func filter(stacks []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(stacks), func(s string) bool { return !keep(s) })
}

// header returns a stack's first line:
//
//	goroutine 7 [select (durable), synctest bubble 1] {peer: 3}:
func header(stack string) string {
	line, _, _ := strings.Cut(stack, "\n")
	return line
}

// bubbleOf returns the number of a goroutine's bubble, or "".
func bubbleOf(stack string) string {
	_, rest, _ := strings.Cut(header(stack), "synctest bubble ")
	return rest[:max(0, strings.IndexAny(rest, " ,]"))]
}

// stopsClock reports whether a goroutine keeps its bubble's time from advancing.
func stopsClock(stack string) bool {
	return bubbleOf(stack) != "" && !strings.Contains(header(stack), "(durable)")
}

var waitState = regexp.MustCompile(`\[(sync\.|chan |select|IO wait)`)

func waits(stack string) bool { return waitState.MatchString(header(stack)) }

// inSyscall leaves out writes, which a pager may block.
func inSyscall(stack string) bool {
	return strings.Contains(header(stack), "[syscall") && !strings.Contains(stack, "os.(*File).Write")
}
