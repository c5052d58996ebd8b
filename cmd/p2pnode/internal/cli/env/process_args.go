package env

import (
	"os"
	"runtime"
	"strings"
	"unsafe"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// TakeArgs returns the program's arguments, and erases the tickets from the list that ps shows to every user of the
// machine. Call it first, and once.
//
// Linux and macOS read that list from the process's memory, which is where the strings of os.Args point. Windows shows
// it only to the same user and to administrators.
func TakeArgs() []string {
	shown := os.Args[1:]
	args := make([]string, len(shown))
	for i, arg := range shown {
		args[i] = strings.Clone(arg)
	}
	os.Args = append(os.Args[:1:1], args...)
	if runtime.GOOS == "windows" {
		return args
	}

	for _, i := range secretArgs(args) {
		memory := unsafe.Slice(unsafe.StringData(shown[i]), len(shown[i]))
		for j := range memory {
			memory[j] = 'x' // zeros would make it several arguments
		}
	}
	return args
}

// secretArgs returns the indexes of the arguments that hold a ticket or a recovery key, or may be the rest of one that
// the shell has split.
func secretArgs(args []string) (secret []int) {
	var begun string // the parts of a ticket that is not whole yet
	for i, arg := range args {
		switch {
		case begun != "":
			begun += " " + arg
		case !strings.Contains(strings.ToLower(arg), "p2p"): // which spares a long list of files the search
			continue
		case ticket.Is(arg), ticket.Hide(arg) != arg:
			begun = arg
		default:
			continue
		}

		secret = append(secret, i)
		if ticket.IsWhole(begun) || len(secret)%ticketPartsMax == 0 {
			begun = ""
		}
	}
	return secret
}
