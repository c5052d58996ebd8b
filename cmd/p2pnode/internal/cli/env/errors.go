package env

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
)

// Exit codes: 0 ok, 1 general, 2 usage, 3 partial, 4 refused, 5 not found,
// 6 timeout, 7 verification failed, 8 daemon unreachable, 10 no repo, 11 repo
// locked, 12 no space, 13 invalid configuration, 14 stale version, 15 differs, 130 interrupted. Package control
// defines them and classifies the node's errors. This file classifies the errors
// of the command line itself.

// Usage is an error in how the program was called.
func Usage(format string, args ...any) *control.Error {
	return &control.Error{Code: control.CodeUsage, Message: fmt.Sprintf(format, args...)}
}

// Invalid is an error in the configuration.
func Invalid(hint, format string, args ...any) *control.Error {
	return &control.Error{Code: control.CodeConfig, Message: fmt.Sprintf(format, args...), Hint: hint}
}

// classify gives an error its code, hint and message.
func (a *Env) classify(err error) *control.Error {
	var (
		name   *extract.NameError
		link   *extract.LinkError
		target *extract.TargetError
		path   *fs.PathError
		conf   *config.Error
		locked *node.LockedError
	)

	// Start from control's classification, and refine it where the command line knows the remedy.
	e := *control.Explain(err)
	switch {
	case !a.running && e.Code == control.CodeGeneral:
		e.Code, e.Hint = control.CodeUsage, "see p2pnode --help"
	case errors.As(err, &name):
		e.Code = control.CodeCorrupt
		e.Hint = "the directory is malformed or malicious; to read a single file: p2pnode cat CID/PATH"
	case errors.As(err, &link):
		e.Hint = "use --symlinks to create the link"
	case errors.As(err, &target):
		e.Code, e.Hint = control.CodeUsage, "choose another destination with -o"
	case errors.As(err, new(*extract.SpaceError)):
		e.Hint = "free some space there, or choose another destination with -o"
	case errors.As(err, new(*extract.ConflictError)):
		e.Hint = "nothing was changed; fix those entries, or choose another destination with -o"
	case errors.As(err, &conf):
		e.Code, e.Hint = control.CodeConfig, conf.Hint
	case errors.Is(err, ErrSignal):
		e.Code, e.Message, e.Hint = control.CodeInterrupted, "interrupted", ""
	case errors.Is(err, disk.ErrMissing):
		e.Hint = "mount their disk or put the files back; if they are lost for good, give them up with p2pnode verify --rebuild-index, and restore a backup"
	case errors.As(err, &locked) && download.IsTempRepo(locked.Repo):
		e.Hint = "that process reads the same ticket: wait for it; to run several at once, start a daemon in the ticket's network"
	case errors.As(err, &locked) && a.commandOf(locked.PID) == "backup":
		e.Hint = "that process is a backup: wait for it, or end it if it hangs"
	case errno.Is(err, errno.InUse):
		e.Hint = "the file is in use: close the program that has it open, and repeat the command"
	case e.Code == control.CodeGeneral && errors.As(err, &path) && errors.Is(err, fs.ErrPermission):
		e.Hint = "check the owner and permissions of " + Display(path.Path)
	}

	// The arguments may show the real cause: a stray character, or a ticket given to the wrong command.
	if cause := mistyped(a.args, &e); cause != "" && conf == nil && !strings.Contains(e.Message, cause) {
		e.Hint = strings.TrimSuffix(cause+"; "+e.Hint, "; ")
	}
	if hint := misplacedTicket(a.args, &e); hint != "" {
		e.Hint = hint
	}

	e.Message, e.Hint = a.ForRepo(a.asTyped(&e)), a.ForRepo(e.Hint)
	return &e
}

// commandOf returns the name of the p2pnode command that a process runs, or "" if that is unknown. Only Linux tells.
func (a *Env) commandOf(pid int) string {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil || a.command == nil {
		return ""
	}
	cmd, _, err := a.command.Root().Find(strings.Split(string(line), "\x00")[1:])
	if err != nil {
		return ""
	}
	return cmd.Name()
}

// mistyped explains an argument that e refuses and that was pasted from a word processor, or
// written for another system. It returns "" if there is none.
func mistyped(args []string, e *control.Error) string {
	local := errors.Is(e, fs.ErrNotExist) || errors.As(e, new(*extract.TargetError))
	if e.Code != control.CodeUsage && e.Code != control.CodeNotFound && !local {
		return ""
	}

	for _, arg := range args {
		if _, value, ok := strings.Cut(arg, "="); ok && strings.HasPrefix(arg, "-") {
			arg = value
		}
		quoted := strconv.Quote(arg)
		mentioned := strings.Contains(e.Message, arg) || strings.Contains(e.Message, quoted[1:len(quoted)-1])
		if arg == "" || !mentioned {
			continue
		}

		runes := []rune(arg) // a dash or an apostrophe inside a name is likely meant
		if stray := suggest.Stray(string(runes[0]) + string(runes[len(runes)-1])); stray != "" {
			return stray
		}
		if strings.Contains(arg, "Program Files/Git/") {
			return "Git Bash converted an argument that begins with / to a Windows path: set MSYS_NO_PATHCONV=1"
		}
		if strings.Contains(arg, `\`) && (filepath.Separator != '\\' || !local) {
			return "a backslash is not a path separator here: use /"
		}
	}
	return ""
}

// Each runs f on every argument. It prints a failure and continues, unless the remaining arguments would fail too:
// after a cancellation, a lost daemon or a full disk. If only some fail, the error has CodePartial and counts them.
func (a *Env) Each(ctx context.Context, args []string, f func(arg string) error) error {
	var first error
	failed := 0
	for _, arg := range args {
		err := f(arg)
		if err == nil {
			continue
		}

		code := control.Explain(err).Code
		if len(args) == 1 || ctx.Err() != nil || code == control.CodeUnreachable || code == control.CodeFull {
			return err
		}
		fmt.Fprintf(a.Stderr, "p2pnode: %s: %s\n", Display(ticket.Hide(arg)), Display(strings.ReplaceAll(a.asTyped(control.Explain(err)), "\n", "; ")))
		failed++
		if first == nil {
			first = err
		}
	}

	if failed == 0 || failed == len(args) {
		return first
	}
	return &control.Error{Code: control.CodePartial, Retryable: true,
		Message: fmt.Sprintf("%d of %s failed; first error: %v", failed, Count(len(args), "argument"), first)}
}

// report prints an error and returns the exit code.
func (a *Env) report(err error) int {
	switch {
	case err == nil:
		return int(control.CodeOK)
	case errors.Is(err, ErrLeftOut):
		return int(control.CodePartial)
	case errors.Is(err, ErrDiffers):
		return int(control.CodeDiffers)
	}

	e := a.classify(err)
	if a.JSON {
		a.Stdout.Write(control.EncodeEvent("error", e)) // a failure is ignored, since stderr gets the error too
	}
	if a.Notices != nil {
		a.Notices.Error(e.Message, "hint", e.Hint, "exit_code", int(e.Code))
		return int(e.Code)
	}
	fmt.Fprintf(a.Stderr, "p2pnode: error: %s\n", Display(strings.ReplaceAll(e.Message, "\n", "; ")))
	if e.Hint != "" {
		fmt.Fprintf(a.Stderr, "hint: %s\n", Display(e.Hint))
	}
	return int(e.Code)
}

// ErrLeftOut means that a command has finished, except for entries that it has already reported. It only sets the
// exit code.
var ErrLeftOut = errors.New("some entries were skipped")

// ErrDiffers means that diff has printed a difference. It only sets the exit code.
var ErrDiffers = errors.New("the two sides differ")

// ErrSignal is the cause of a context that a signal has ended.
var ErrSignal = fmt.Errorf("interrupted: %w", context.Canceled)
