package control

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/docedit"
	"github.com/p2pnode/p2pnode/internal/errno"
	"github.com/p2pnode/p2pnode/internal/retain"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// Code is the class of an error. It is the exit code of the command line, and
// survives the way through the socket.
type Code int

// The codes. They are documented and never change their meaning.
const (
	CodeOK          Code = 0
	CodeGeneral     Code = 1   // anything else
	CodeUsage       Code = 2   // malformed command, CID, path or address
	CodePartial     Code = 3   // done in part
	CodeAuth        Code = 4   // token or role missing or wrong, request refused
	CodeNotFound    Code = 5   // content that nobody has, a name that is not there
	CodeTimeout     Code = 6   // the given time is over
	CodeCorrupt     Code = 7   // bytes that do not verify
	CodeUnreachable Code = 8   // no daemon, or it went away
	CodeNoRepo      Code = 10  // no repo in the folder
	CodeLocked      Code = 11  // another process owns the repo
	CodeFull        Code = 12  // no space left
	CodeConfig      Code = 13  // invalid configuration
	CodeInterrupted Code = 130 // cancelled by the user
)

// Error is an error as it goes over the wire and onto the screen.
type Error struct {
	Code      Code   `json:"code"`
	Message   string `json:"message"`
	Hint      string `json:"hint,omitempty"`      // what the user can do
	Retryable bool   `json:"retryable,omitempty"` // the same call may work later

	cause error // nil when it came over the wire
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.cause }

// Is makes errors that came over the wire answer to the errors of the same class
// that callers ask for.
func (e *Error) Is(target error) bool {
	switch target {
	case block.ErrNotFound:
		return e.Code == CodeNotFound
	case context.DeadlineExceeded:
		return e.Code == CodeTimeout
	case context.Canceled:
		return e.Code == CodeInterrupted
	case node.ErrNoRepo:
		return e.Code == CodeNoRepo
	}
	return false
}

// class is a row of the table that gives errors their code: the first whose is
// says yes.
type class struct {
	code      Code
	hint      string
	retryable bool
	is        func(error) bool
}

// classes is ordered: a corrupt block, for one, is also one that is not found.
func classes() []class {
	return []class{
		{CodeInterrupted, "", true, is(context.Canceled)},
		{CodeUnreachable, "the daemon is stopping", true, is(node.ErrClosed)},
		{CodeLocked, "end that process, or wait for it", true, as[*node.LockedError]},
		{CodeNoRepo, "run p2pnode init, or name another repo with --repo", false, is(node.ErrNoRepo)},
		{CodeGeneral, "name another folder with --repo; ipfs dag export CID | p2pnode car import - brings content over", false, is(node.ErrKubo)},
		{CodeGeneral, "use the newer version of p2pnode that has last opened this repo", false, is(node.ErrRepoVersion)},
		{CodeFull, "p2pnode downloads ls lists the unfinished downloads: finish them, or give them up with p2pnode downloads rm; or free some space, or raise storage_max", true, is(retain.ErrPartialRoots)},
		{CodeFull, "raise storage_max, or unpin what is not needed: p2pnode pin ls", true, is(disk.ErrLimit)},
		{CodeFull, "free some space; p2pnode gc removes what is not pinned", true, full},
		{CodeGeneral, "no block was removed: use the newer version of p2pnode that has opened this repo before", false, is(node.ErrUnknownRoots)},
		{CodeNotFound, "p2pnode downloads ls lists the unfinished downloads", false, is(node.ErrNoDownload)},
		{CodeGeneral, "the repo is on a read-only file system: it can be read, and nothing else", false, is(node.ErrReadOnly)},
		{CodeGeneral, "end that program, or choose another port with --listen or p2pnode config set listen; port 0 is any that is free", true, is(node.ErrPortTaken)},
		{CodeCorrupt, "it is no archive as p2pnode doc export writes it, or not all of it", false, is(archive.ErrMalformed, archive.ErrIncomplete)},
		{CodeUsage, "", false, is(archive.ErrLimit)},
		{CodeCorrupt, "the backup is unchanged: p2pnode restore DIR brings its content back into the repo; or back up to an empty folder", false, is(node.ErrBackupAhead)},
		{CodeCorrupt, "p2pnode verify lists damaged blocks, and p2pnode restore DIR repairs the repo from a backup", false, is(node.ErrSourceDamaged)},
		{CodeCorrupt, "", false, is(node.ErrArchiveDamaged)},
		{CodeCorrupt, "keep the folder; p2pnode restore --repo NEW FOLDER brings its content, or that of a backup, into a new repo", false, is(badgerdb.ErrDamaged, node.ErrPinsDamaged)},
		{CodeCorrupt, "run p2pnode verify; damaged blocks are fetched again when a peer has them", false, corrupt},
		{CodeCorrupt, "", false, as[*codec.FormatError]},
		{CodeCorrupt, "", false, is(node.ErrCAR)},
		{CodeCorrupt, "", false, is(replica.ErrDamaged)},
		{CodeNotFound, "others who have the document must be connected: p2pnode peers ls", true, is(replica.ErrEmpty)},
		{CodeTimeout, "try a longer --timeout", true, is(context.DeadlineExceeded)},
		{CodeNotFound, "", false, as[*unixfs.NoLinkError]},
		{CodeNotFound, "", false, as[*unixfs.NotDirError]},
		{CodeNotFound, "p2pnode pin ls lists what is pinned", false, is(node.ErrNotPinned)},
		{CodeNotFound, "p2pnode shares ls lists what is shared", false, is(node.ErrNotShared)},
		{CodeGeneral, "p2pnode shares rm CID ends one", false, is(node.ErrSharesMax)},
		{CodeNotFound, "ask for another one: p2pnode share PATH makes it", false, is(node.ErrExpired, node.ErrWithdrawn)},
		{CodeUsage, "p2pnode get TICKET fetches private content, and p2pnode pin add CID makes it public", false, is(node.ErrPrivate)},
		{CodeUsage, "p2pnode doc open TICKET takes it", false, is(ticket.ErrForDoc)},
		{CodeUsage, "p2pnode get TICKET takes it", false, is(ticket.ErrForFile)},
		{CodeUsage, "leave out --legacy-ticket or --internet", false, is(ticket.ErrLegacyInternet)},
		{CodeUsage, "give one at a time", false, is(ticket.ErrSeveral)},
		{CodeUsage, "install that version of p2pnode, or a later one", false, is(ticket.ErrNewer)},
		{CodeUsage, "copy all of it again, from the first letter to the last", false, is(ticket.ErrDamaged, ticket.ErrTicket)},
		{CodeConfig, "p2pnode get TICKET joins the ticket's network by itself; for a document, run the daemon in it: p2pnode config set network NAME", false, is(node.ErrNetwork)},
		{CodeNotFound, "connect to a peer that has it: p2pnode peers connect MULTIADDR", true, is(block.ErrNotFound)},
		{CodeNotFound, "p2pnode doc log lists the commits of a document that are here", false, is(crdt.ErrMissing)},
		{CodeNotFound, "p2pnode doc compact has forgotten what is older", false, is(crdt.ErrBeforeHorizon)},
		{CodeNotFound, "p2pnode doc ls lists the documents", false, is(replica.ErrUnknown)},
		{CodeUnreachable, "start one with p2pnode daemon", true, is(node.ErrOffline, replica.ErrOffline)},
		{CodeGeneral, "p2pnode peers connect reaches it; peers that speak bitswap alone take no offers", true, is(exchange.ErrNoSwarm)},
		{CodeAuth, "p2pnode peers allow PEER lets it come back", false, is(node.ErrBanned)},
		{CodeUsage, "", false, is(node.ErrSelf)},
		{CodeAuth, "keep the daemon running, and it comes by itself; or ask another manager for a ticket", true, is(replica.ErrRolePending)},
		{CodeAuth, "ask for another one: p2pnode doc share makes it", false, is(replica.ErrRedeemed)},
		{CodeAuth, "p2pnode doc writers NAME lists who may", false, is(crdt.ErrRole)},
		{CodeUsage, "set the whole list: only the elements that differ are changed", false, is(docedit.ErrInList)},
		{CodeGeneral, "a part of the new text is in: repeat the command", true, is(docedit.ErrContended)},
		{CodeGeneral, "nothing was changed. A commit holds about 240 KiB and 4,096 keys: set the value in parts, and a long text with p2pnode doc edit", false, is(crdt.ErrFull)},
		{CodeGeneral, "a key has up to 1,024 bytes of UTF-8, and a path up to 32 keys", false, is(commit.ErrLimit)},
		{CodeUsage, "", false, is(replica.ErrName)},
		{CodeUsage, "a REF is a CID, /ipfs/CID/path or ipfs://CID/path", false, as[*unixfs.PathError]},
		{CodeGeneral, "p2pnode get writes it to disk, or with -o - prints a directory as a tar; p2pnode ls lists a directory", false, as[*unixfs.NotFileError]},
		{CodeUsage, "0 is unlimited", false, is(exchange.ErrLimits)},
		{CodeUsage, "an address is /ip4/ADDR/tcp/PORT/p2p/ID, as p2pnode id prints it", false, is(node.ErrAddress)},
	}
}

func is(targets ...error) func(error) bool {
	return func(err error) bool {
		for _, t := range targets {
			if errors.Is(err, t) {
				return true
			}
		}
		return false
	}
}

func as[E error](err error) bool {
	var e E
	return errors.As(err, &e)
}

func full(err error) bool { return errors.Is(err, disk.ErrFull) || errno.Is(err, errno.DiskFull) }

func corrupt(err error) bool {
	return as[*block.MismatchError](err) || as[*disk.CorruptError](err) || errors.Is(err, disk.ErrIndex)
}

// remedy is what an error itself says that helps.
func remedy(err error) string {
	var e interface {
		error
		Remedy() string
	}
	if errors.As(err, &e) {
		return e.Remedy()
	}
	return ""
}

// messageSizeMax bounds a message in bytes. Names in it come from strangers, and it must fit an HTTP
// trailer and a screen.
const messageSizeMax = 2000

// messageOf drops the middle of a long message: the object is at its start, the cause at its end.
func messageOf(err error) string {
	text := ticket.Hide(err.Error())
	if len(text) <= messageSizeMax {
		return text
	}
	return strings.ToValidUTF8(text[:messageSizeMax/2]+"…"+text[len(text)-messageSizeMax/2:], "")
}

// Explain gives err its code and hint. It returns nil for nil. An *Error inside
// err keeps its class and gets the message of the whole.
func Explain(err error) *Error {
	if err == nil {
		return nil
	}
	var known *Error
	if errors.As(err, &known) {
		whole := *known
		whole.Message, whole.cause = messageOf(err), err
		return &whole
	}
	e := &Error{Code: CodeGeneral, Message: messageOf(err), cause: err}
	for _, c := range classes() {
		if c.is(err) {
			e.Code, e.Hint, e.Retryable = c.code, c.hint, c.retryable
			break
		}
	}
	if e.Code == CodeNotFound {
		e.Hint = cmp.Or(remedy(err), e.Hint)
	}
	return e
}

// status is the HTTP status for an error that is known before the first byte.
func (e *Error) status() int {
	switch e.Code {
	case CodeUsage, CodeConfig:
		return http.StatusBadRequest
	case CodeAuth:
		return http.StatusForbidden
	case CodeNotFound:
		return http.StatusNotFound
	case CodeTimeout:
		return http.StatusGatewayTimeout
	case CodeFull:
		return http.StatusInsufficientStorage
	case CodeUnreachable:
		return http.StatusServiceUnavailable
	default:
		return http.StatusInternalServerError
	}
}
