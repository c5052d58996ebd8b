package control

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/pagefiles"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Code is the class of an error, and the exit code of the command line.
type Code int

// The codes. They are documented and never change their meaning.
const (
	CodeOK          Code = 0
	CodeGeneral     Code = 1   // anything else
	CodeUsage       Code = 2   // malformed command, CID, path or address
	CodePartial     Code = 3   // partial success
	CodeAuth        Code = 4   // token or role missing or wrong, request refused
	CodeNotFound    Code = 5   // content without a provider, or an unknown name
	CodeTimeout     Code = 6   // the timeout expired
	CodeCorrupt     Code = 7   // bytes that do not verify
	CodeUnreachable Code = 8   // no daemon, or it stopped
	CodeNoRepo      Code = 10  // no repo in the folder
	CodeLocked      Code = 11  // another process owns the repo
	CodeFull        Code = 12  // no space left
	CodeConfig      Code = 13  // invalid configuration
	CodeStale       Code = 14  // a version of a document that cannot be read or edited here
	CodeDiffers     Code = 15  // diff has found a difference
	CodeInterrupted Code = 130 // cancelled by the user
)

// Error is an error with its class and remedy, as the API sends it.
type Error struct {
	Code      Code   `json:"code"`
	Message   string `json:"message"`
	Hint      string `json:"hint,omitempty"`      // what the user can do
	Retryable bool   `json:"retryable,omitempty"` // the same call may work later
	Param     string `json:"param,omitempty"`     // the invalid request parameter; Message then begins with "invalid PARAM"
	Reason    string `json:"reason,omitempty"`    // a word for the cause, on the routes for apps: see docs/reference/control-api.md

	cause error // nil in an error from a daemon
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.cause }

// Is matches the sentinel error of e's class, so that errors.Is works for errors from a daemon.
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
	case node.ErrAttachmentsMissing:
		return e.Reason == reasonMissingAttachments
	}
	return false
}

// class is a row of the table that gives errors their code. The first row whose is matches applies.
type class struct {
	code      Code
	hint      string
	retryable bool
	is        func(error) bool
}

// classes returns the table. Its order matters: a corrupt block, for example, also matches "not found".
func classes() []class { return append(specificClasses(), baseClasses()...) }

// specificClasses come first, because their errors may wrap those of baseClasses.
func specificClasses() []class {
	unresolved := func(err error) bool { return errors.Is(err, node.ErrNameNotFound) && !errors.Is(err, node.ErrOffline) }
	return []class{
		// Membership
		{CodeAuth, "", false, func(err error) bool { return errors.Is(err, replica.ErrRedeemed) && errors.Is(err, replica.ErrPerson) }},
		{CodeAuth, "", false, func(err error) bool { return errors.Is(err, replica.ErrRedeemed) && errors.Is(err, replica.ErrCut) }},
		{CodeUsage, "invite it to read, or with the card of a new repo; to restore those edits: p2pnode doc invite NAME CARD --role ROLE --revive", false, is(replica.ErrCut)},
		{CodeUsage, "any device can claim that: ask the member whether the card is theirs, and if so add --same-person", false, is(replica.ErrPerson)},
		{CodeUsage, "", false, is(replica.ErrLinked)},
		{CodeAuth, "to list the members: p2pnode doc members NAME", true, is(replica.ErrUnconfirmed)},
		// Workspaces
		{CodeAuth, "to see what it needs: p2pnode workspace status WORKSPACE", true, is(replica.ErrHeld)},
		{CodeUsage, "to list the workspaces: p2pnode workspace ls", false, is(replica.ErrInWorkspace, replica.ErrNoWorkspace)},
		{CodeUsage, "that is the list of a workspace; to edit one of its documents, name it as WORKSPACE/NAME; to change the list: p2pnode workspace add, rename, delete or unlist", false, is(crdt.ErrReserved)},
		{CodeUsage, "to delete it with all its documents: p2pnode workspace forget WORKSPACE", false, is(replica.ErrHasDocs)},
		{CodeCorrupt, "", false, is(pagefiles.ErrMalformed)},
		{CodeUsage, "", false, is(replica.ErrNoticesFull)},
		{CodeGeneral, "run the daemon until a member or keeper has them, and repeat the command; a member gets attachments with p2pnode doc attachments NAME --fetch; leave and forget give them up with --force", true, as[*replica.UnsentError]},
		{CodeGeneral, "repeat the command when one is; to leave all the same, add --force, and ask a manager to remove you", true, is(replica.ErrNoWriter)},
		// Keepers
		{CodeFull, "the edits are safe on this node; repeat the command when the keeper has room", true, is(replica.ErrQuota)},
		{CodeAuth, "to print this device's peer ID: p2pnode id", false, is(replica.ErrNotServed)},
		{CodeNotFound, "to add a keeper: p2pnode doc keeper add NAME MULTIADDR", false, is(replica.ErrNoKeeper)},
		{CodeGeneral, "the edits are safe on this node; repeat the command when the keeper is repaired", true, is(replica.ErrKeeperFailed)},
		// Attachments
		{CodePartial, "repeat the command while the daemon runs and a member or keeper with the files is online; if one is lost, remove its value or forget its document", true, is(node.ErrAttachmentsMissing)},
		{CodeCorrupt, "ask its author to attach the file again", false, is(node.ErrAttachmentDamaged)},
		{CodeNotFound, "try again when its author, a keeper or a member who has fetched it is online", true, is(node.ErrAttachmentUnavailable)},
		// Private documents
		{CodeAuth, "", false, is(replica.ErrRemoved)}, // its message has the remedy
		{CodeAuth, "a member who can write sends the key at the next sync; keep the daemon running", true, is(crdt.ErrLocked)},
		{CodeGeneral, "nothing was changed: repeat the command", true, is(crdt.ErrEpoch)},
		{CodeNotFound, "to list the members: p2pnode doc writers NAME", false, is(crdt.ErrMember)},
		{CodeUsage, "", false, is(crdt.ErrVersion, replica.ErrPerson, replica.ErrRecoveryKey)},
		// A pin that links to private content, whose message has the remedy
		{CodeNotFound, "", false, func(err error) bool { return errors.Is(err, node.ErrPrivate) && errors.Is(err, block.ErrNotFound) }},
		// Files in place
		{CodeNotFound, "restore the file or mount its disk, or share or add it again from where it is now", true, as[*inplace.FileError]},
		{CodeAuth, "the daemon must see the file at the same path, and have permission to read it; otherwise omit --in-place", false, is(inplace.ErrUnreachable)},
		// Keys and names
		{CodeNotFound, "to list keys: p2pnode key ls", false, is(node.ErrNoKey)},
		{CodeUsage, "choose another name; to list keys: p2pnode key ls", false, is(node.ErrKeyExists)},
		{CodeNotFound, "a name resolves in its publisher's network, until its record expires; to list connections: p2pnode peers ls", true, unresolved},
		{CodeUsage, "", false, is(node.ErrNameInvalid, node.ErrSequence)},
		// Web links
		{CodeAuth, "", false, is(node.ErrWebRefused)},
		// Pubsub
		{CodeUsage, "", false, as[*gossip.TopicError]},
		{CodeGeneral, "end a subscription first; to list their topics: p2pnode pubsub ls", true, is(node.ErrSubscribers)},
	}
}

func baseClasses() []class {
	return []class{
		{CodeInterrupted, "", true, is(context.Canceled)},
		{CodeUnreachable, "the daemon is stopping", true, is(node.ErrClosed)},
		{CodeLocked, "", false, is(node.ErrSharedFolder)},
		{CodeLocked, "end that process, or give each repo a folder of its own; cp -aL copies a repo with its linked folders", true, folderLocked},
		{CodeLocked, "wait for that process to finish, or close its app; if it is the daemon, stop it: p2pnode stop", true, as[*node.LockedError]},
		{CodeNoRepo, "run p2pnode init, or choose another repo with --repo", false, is(node.ErrNoRepo)},
		{CodeGeneral, "choose another folder with --repo; to copy Kubo's content there: p2pnode import-kubo --repo FOLDER KUBO_FOLDER", false, is(node.ErrKubo)},
		{CodeGeneral, "use the newer p2pnode version that last opened this repo", false, is(node.ErrRepoVersion)},
		{CodeFull, "free some space, raise storage_max, or finish the unfinished downloads (p2pnode downloads ls); to abandon them: p2pnode downloads rm --all", true, is(node.ErrUnfinishedDownloads)},
		{CodeFull, "raise storage_max, or remove pins (p2pnode pin rm CID) or shares (p2pnode shares rm CID)", true, is(disk.ErrLimit)},
		{CodeFull, "free some space; to remove unpinned blocks: p2pnode gc", true, full},
		{CodeGeneral, "no blocks were removed; use the newer p2pnode version that wrote to this repo", false, is(node.ErrUnknownRoots)},
		{CodeNotFound, "to list unfinished downloads: p2pnode downloads ls", false, is(node.ErrNoDownload)},
		{CodeGeneral, "the repo is on a read-only file system: remount it writable, or use a copy with --repo", false, is(node.ErrReadOnly)},
		{CodeGeneral, "set browsers to true and listen on QUIC, which a psk_file rules out; or use --via with a relay that does", true, is(node.ErrNoBrowsers)},
		{CodeGeneral, "stop the program that uses the port, or choose another with the listen setting or the daemon's --listen; port 0 picks a free one", true, is(node.ErrPortTaken)},
		{CodeCorrupt, "the file is truncated or is not a document archive; ask for a new one from p2pnode doc export", false, is(archive.ErrMalformed, archive.ErrIncomplete)},
		{CodeUsage, "", false, is(archive.ErrLimit)},
		{CodeCorrupt, "the backup is unchanged; back up to an empty folder, or stop the daemon and restore its content: p2pnode restore DIR", false, is(node.ErrBackupAhead)},
		{CodeCorrupt, "to list damaged blocks: p2pnode verify; to repair them from a backup, with the daemon stopped: p2pnode restore DIR", false, is(node.ErrSourceDamaged)},
		{CodeCorrupt, "", false, is(node.ErrArchiveDamaged)},
		{CodeConfig, "restore into a new repo with --repo, or replace this repo's settings with --settings", false, is(node.ErrSettings)},
		{CodeCorrupt, "keep the folder; to recover it, or a backup, into a new repo: p2pnode restore --repo NEW FOLDER", false, is(badgerdb.ErrDamaged, node.ErrPinsDamaged)},
		{CodeCorrupt, "run p2pnode verify; damaged blocks are fetched again when a peer has them", false, corrupt},
		{CodeCorrupt, "", false, as[*codec.FormatError]},
		{CodeCorrupt, "", false, is(node.ErrCAR)},
		{CodeCorrupt, "", false, is(replica.ErrDamaged)},
		{CodeNotFound, "the daemon must be running and connected to a member of the document; to list connections: p2pnode peers ls", true, is(replica.ErrEmpty)},
		{CodeTimeout, "try a longer --timeout", true, is(context.DeadlineExceeded)},
		{CodeNotFound, "", false, as[*unixfs.NoLinkError]},
		{CodeNotFound, "p2pnode ls -R lists the paths", false, is(node.ErrNoMatch)},
		{CodeUsage, "choose an empty or new folder", false, is(node.ErrNotEmpty)},
		{CodeNotFound, "", false, as[*unixfs.NotDirError]},
		{CodeNotFound, "to list pins: p2pnode pin ls", false, is(node.ErrNotPinned)},
		{CodeNotFound, "to list shares: p2pnode shares ls", false, is(node.ErrNotShared)},
		{CodeAuth, "its issuer lists the tickets with p2pnode shares ls, and resumes this one with p2pnode shares resume, or ends it with p2pnode shares rm", true, is(node.ErrPaused)},
		{CodeNotFound, "try again when the publisher or another follower is online", true, is(node.ErrNoVersion)},
		{CodeNotFound, "to list a share's followers: p2pnode shares ls", false, is(node.ErrNotFollower)},
		{CodeUsage, "stop that follower first, or withdraw the ticket with p2pnode shares rm", false, is(node.ErrFollowing)},
		{CodeNotFound, "to list the stored versions: p2pnode shares versions SHARE", false, is(node.ErrVersionGone)},
		{CodeGeneral, "followers skip to the newest version, so wait for that one", false, is(node.ErrReplaced)},
		{CodeUsage, "repeat the flags of the first share, or withdraw its ticket with p2pnode shares rm", false, is(node.ErrLiveTerms)},
		{CodeUsage, "to download one version: p2pnode get", false, is(node.ErrNotLive)},
		{CodeGeneral, "withdraw a share first: p2pnode shares rm CID", false, is(node.ErrSharesMax)},
		{CodeNotFound, "ask the sender for a new ticket from p2pnode share", false, is(node.ErrExpired, node.ErrWithdrawn)},
		{CodeAuth, "a denylist of this node refuses it; the log names the list and line at log_level debug", false, is(node.ErrDenied)},
		{CodeUsage, "to download private content: p2pnode get TICKET; to make it public: p2pnode pin add --with-private CID", false, is(node.ErrPrivate)},
		{CodeUsage, "to open a document: p2pnode doc open TICKET", false, is(ticket.ErrForDoc)},
		{CodeUsage, "to download a file or folder: p2pnode get TICKET", false, is(ticket.ErrForFile)},
		{CodeUsage, "pass one ticket at a time", false, is(ticket.ErrSeveral)},
		{CodeUsage, "install that version of p2pnode, or a later one", false, is(ticket.ErrNewer)},
		{CodeUsage, "copy the whole ticket again", false, is(ticket.ErrDamaged, ticket.ErrTicket)},
		{CodeConfig, "p2pnode get TICKET joins the ticket's network automatically; for a document, restart the daemon in that network: p2pnode daemon --network NAME", false, is(node.ErrNetwork)},
		{CodeNotFound, "connect to a provider: p2pnode peers connect MULTIADDR", true, is(block.ErrNotFound)},
		{CodeNotFound, "to list the local commits: p2pnode doc log NAME", false, is(crdt.ErrMissing)},
		{CodeNotFound, "compaction discarded that version; to list the remaining commits: p2pnode doc log NAME", false, is(crdt.ErrBeforeHorizon)},
		{CodeNotFound, "to list documents: p2pnode doc ls", false, is(replica.ErrUnknown)},
		{CodeUnreachable, "start the daemon: p2pnode daemon", true, is(node.ErrOffline)},
		{CodeUnreachable, "start the daemon: p2pnode daemon; if it is running, resume the sync: p2pnode doc sync on", true, is(replica.ErrOffline)},
		{CodeUsage, "", false, is(replica.ErrPresenceLimit)},
		{CodeGeneral, "bitswap-only peers do not accept offers; to connect to a p2pnode peer: p2pnode peers connect MULTIADDR", true, is(exchange.ErrNoSwarm)},
		{CodeAuth, "to let the peer learn this node's CIDs: p2pnode peers connect MULTIADDR", false, is(node.ErrUnnamed)},
		{CodeAuth, "to lift the ban: p2pnode peers allow PEER", false, is(node.ErrBanned)},
		{CodeUsage, "", false, is(node.ErrSelf)},
		{CodeAuth, "keep the daemon running until the issuer is back online, or ask another manager for a ticket", true, is(replica.ErrRolePending)},
		{CodeAuth, "ask a manager for a new ticket from p2pnode doc share", false, is(replica.ErrRedeemed)},
		{CodeAuth, "to list the roles: p2pnode doc writers NAME", false, is(crdt.ErrRole)},
		{CodeUsage, "set the whole list: only the elements that differ are changed", false, is(docvalue.ErrInArray)},
		{CodeGeneral, "nothing was changed: an edit holds 32 MiB; set the value in parts", false, is(crdt.ErrFull)},
		{CodeGeneral, "nothing was changed: a key has up to 1,024 bytes of UTF-8, a path up to 32 keys, and an element of an array 200 KiB", false, is(commit.ErrLimit)},
		{CodeUsage, "", false, is(docvalue.ErrValue, docvalue.ErrCycle)},
		{CodeNotFound, "to list the items and their IDs: p2pnode doc get NAME --values", false, is(docvalue.ErrNotFound)},
		{CodeUsage, "", false, is(replica.ErrName)},
		{CodeUsage, "a REF is a CID, /ipfs/CID/path, ipfs://CID/path or /ipns/NAME/path", false, as[*unixfs.PathError]},
		{CodeGeneral, "to list a directory: p2pnode ls REF; to download it: p2pnode get REF", false, as[*unixfs.NotFileError]},
		{CodeUsage, "0 is unlimited", false, is(exchange.ErrLimits)},
		{CodeUsage, "use a multiaddr such as /ip4/ADDR/tcp/PORT/p2p/ID, which p2pnode id prints on that machine", false, is(node.ErrAddress)},
	}
}

func is(targets ...error) func(error) bool {
	return func(err error) bool {
		return slices.ContainsFunc(targets, func(t error) bool { return errors.Is(err, t) })
	}
}

func as[E error](err error) bool {
	var e E
	return errors.As(err, &e)
}

func folderLocked(err error) bool {
	locked, ok := errors.AsType[*node.LockedError](err)
	return ok && locked.Folder != ""
}

func full(err error) bool { return errors.Is(err, disk.ErrFull) || errno.Is(err, errno.DiskFull) }

func corrupt(err error) bool {
	return as[*block.MismatchError](err) || as[*disk.CorruptError](err) || errors.Is(err, disk.ErrIndex)
}

// remedy returns the hint that an error carries itself, or "".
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

// repeatsWindow is how many earlier lines withoutRepeats compares, so that a name full of line ends costs linear time.
const repeatsWindow = 8

// messageOf drops the middle of a long message: the object is at its start, the cause at its end.
func messageOf(err error) string {
	text := ticket.Hide(withoutRepeats(err.Error()))
	if len(text) <= messageSizeMax {
		return text
	}
	return strings.ToValidUTF8(text[:messageSizeMax/2]+"…"+text[len(text)-messageSizeMax/2:], "")
}

// withoutRepeats drops the lines of a joined error that repeat an earlier cause, as when a write and
// the flush after it both hit a full disk.
func withoutRepeats(text string) string {
	var kept []string
	for line := range strings.SplitSeq(text, "\n") {
		repeats := func(earlier string) bool { return earlier == line || strings.HasSuffix(earlier, ": "+line) }
		if !slices.ContainsFunc(kept[max(0, len(kept)-repeatsWindow):], repeats) {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept, "\n")
}

// Explain classifies err and adds a hint. It returns nil for nil. If err wraps an *Error, the result has that
// error's class and the message of err.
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
	if assemble.IsLost(err) {
		e.Reason = assemble.ReasonLost
	}
	if errors.Is(err, node.ErrAttachmentsMissing) {
		e.Reason = reasonMissingAttachments
	}
	return e
}

// status is the HTTP status for an error that is known before the first byte.
func (e *Error) status() int {
	if e.Reason == reasonTooLarge {
		return http.StatusRequestEntityTooLarge
	}
	switch e.Code {
	case CodeStale:
		return http.StatusConflict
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

// reasonMissingAttachments tells a client that the data before the error is whole, and worth keeping.
const reasonMissingAttachments = "missing-attachments"

// reasonTooLarge is the reason that has an HTTP status of its own.
const reasonTooLarge = "too-large"

// withReason classifies the errors that an app branches on.
func withReason(err error) error {
	for _, r := range []struct {
		reason string
		class
	}{
		{"version", class{CodeStale, "nothing was changed; a version from another device works once it has arrived", false, is(doctree.ErrVersion, crdt.ErrMissing, crdt.ErrBeforeHorizon)}},
		{reasonTooLarge, class{CodeUsage, "nothing was changed: split the edit, or use an attachment", false, is(crdt.ErrFull)}},
		{"position", class{CodeUsage, "a position refers to the base version after the preceding operations, and counts in the given unit", false, is(crdt.ErrPosition)}},
		{"cycle", class{CodeUsage, "", false, is(docvalue.ErrCycle)}},
		{"value", class{CodeUsage, "", false, is(docvalue.ErrValue)}},
		{"path", class{CodeNotFound, "", false, is(docvalue.ErrNotFound)}},
		{"no-undo", class{CodeNotFound, "", false, is(doctree.ErrNoUndo)}},
		{"busy", class{CodeGeneral, "end the streams of documents that are no longer shown", true, is(doccache.ErrBusy)}},
	} {
		if r.is(err) {
			return &Error{Code: r.code, Message: messageOf(err), Hint: r.hint, Retryable: r.retryable, Reason: r.reason, cause: err}
		}
	}
	return err
}
