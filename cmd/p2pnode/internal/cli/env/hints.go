package env

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// flagTyposMax is the most edits by which an unknown flag may differ from the one suggested for it.
const flagTyposMax = 2

// flagError explains a flag that cannot be parsed.
func flagError(cmd *cobra.Command, err error) error {
	e := &control.Error{Code: control.CodeUsage, Message: err.Error(), Hint: SeeHelp(cmd)}
	if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		e.Message = fmt.Sprintf("invalid --%s: %v", bad.GetFlag().Name, bad.Unwrap())
		if bad.GetFlag().Value.Type() == "bool" {
			e.Message = fmt.Sprintf("invalid --%s %q: use true or false", bad.GetFlag().Name, bad.GetValue())
		}
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedShortnames() == "" {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		name := unknown.GetSpecifiedName()
		if near, edits := suggest.Nearest(name, names); edits <= min(flagTyposMax, len(name)/3) {
			e.Hint = fmt.Sprintf("did you mean --%s?", near)
		}
	}
	return e
}

// asTyped returns the message of e, with an invalid control API parameter named as on the command line.
func (a *Env) asTyped(e *control.Error) string {
	if e.Param == "" || a.command == nil {
		return e.Message
	}
	name := strings.ToUpper(e.Param)
	switch flags := a.command.Flags(); {
	case flags.Lookup(e.Param) != nil:
		name = "--" + e.Param
	case e.Param == "author":
		name = "--grant"
	case e.Param == "ref" || e.Param == "old":
		name = "CID"
	}
	return strings.Replace(e.Message, "invalid "+e.Param, "invalid "+name, 1)
}

// ForRepo adds the user's --repo to the commands that a message names, so that they work when pasted.
// Semicolons separate clauses. A clause that is about another machine stays unchanged.
func (a *Env) ForRepo(text string) string {
	if a.repoFlag == "" || a.command == nil || !strings.Contains(text, "p2pnode ") {
		return text
	}
	remote := regexp.MustCompile(`\b(ask|there|sender|operator|(a|another|other|public|that) machine|on (that|the) peer)\b`)
	clauses := strings.Split(text, ";")
	for i, clause := range clauses {
		if !remote.MatchString(clause) {
			clauses[i] = addRepoFlag(a.command.Root(), clause, shellQuote(a.repoFlag))
		}
	}
	return strings.Join(clauses, ";")
}

// addRepoFlag inserts --repo after each command in text whose result depends on the repo.
func addRepoFlag(root *cobra.Command, text, repo string) string {
	return regexp.MustCompile(`"?\bp2pnode( [a-z]+\b){1,2}( --repo| --help| TICKET)?`).ReplaceAllStringFunc(text, func(call string) string {
		if call[0] == '"' { // the user's input, quoted by an error
			return call
		}
		cmd, _, err := root.Find(strings.Fields(call)[1:])
		if err != nil || cmd == root || cmd.Name() == "version" { // "a newer p2pnode version" is prose
			return call
		}
		depth := len(strings.Fields(cmd.CommandPath()))
		path := strings.Join(strings.Fields(call)[:depth], " ") // as written, since it may end with an alias
		rest := strings.TrimPrefix(call, path)
		if rest == " --repo" || rest == " --help" || call == "p2pnode get TICKET" {
			return call
		}
		return path + " --repo " + repo + rest
	})
}

// shellQuote quotes a path for the user's shell, if it needs quotes.
func shellQuote(path string) string {
	switch {
	case regexp.MustCompile(`^[\pL\pN_./:@+~-]+$`).MatchString(path):
		return path
	case runtime.GOOS == "windows" && strings.HasSuffix(path, `\`): // which would escape the quote
		return `"` + path + `."`
	case runtime.GOOS == "windows":
		return `"` + path + `"`
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// WarnIfExposed warns of a private key in a file whose disk could not restrict it.
func (a *Env) WarnIfExposed(key string) {
	if info, err := os.Stat(key); err == nil && info.Mode().IsRegular() && outfile.IsExposed(key) {
		a.Warn("other users can read the private key %s: keep it on a disk with permissions", Display(key))
	}
}
