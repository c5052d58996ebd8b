package repodir

import (
	"path"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A Class says whether a file of a repo belongs in a backup.
type Class int

// The classes.
const (
	// Unlisted files are not p2pnode's. An operator may keep some beside the settings, such as a network's key.
	Unlisted Class = iota
	// BackedUp files cannot be rebuilt, so a backup has them.
	BackedUp
	// Derived files are rebuilt, or mean something only on this machine and for the moment.
	Derived
)

// An Entry gives the class of the files that match a pattern, and of all below them.
type Entry struct {
	Pattern string // for path.Match, relative to the repo
	Class   Class
}

// Names of files that other packages need.
const (
	TokenName       = "api.token"
	DenylistsFolder = "denylists"
	StandInName     = "stand-in.lock"
	AppFolder       = "app-socket"
	FoldersName     = "folders.json"
	FoldersFolder   = "folders"
	UploadsFolder   = "upload-links"
	ClaimName       = "used-by"
	PageDownloads   = "page-downloads.json"
	// ConfiguredDenylists gets a backup's copies of the lists that lay elsewhere. The last list decides, and this name sorts last.
	ConfiguredDenylists = DenylistsFolder + "/~configured"
	// ReadingsPrefix and a document's ID name a file of readings, whose writers hold ReadingsLockName.
	ReadingsPrefix   = "doc-readings-"
	ReadingsLockName = "doc-readings.lock"
	// PSKCopyName is a backup's copy of a private network's key that lay elsewhere. In a repo it counts as the operator's.
	PSKCopyName = "configured-swarm.key"
)

// Files lists every file that p2pnode keeps in a repo. Tests fail on a file that is missing here, and on a backup that
// lacks one that is BackedUp.
func Files() []Entry {
	return []Entry{
		// These lie in folders that are backed up, so they come first.
		{"state/ballast", Derived},                // space to release if the state's own disk is full
		{"state/" + ClaimName, Derived},           // the repo that a linked folder belongs to
		{"blocks/" + ClaimName, Derived},          // likewise
		{"blocks/segments/" + ClaimName, Derived}, // likewise

		{"version", BackedUp},          // the format's number, as text
		{"key", BackedUp},              // the private key, in libp2p's protobuf encoding
		{"key.old-*", BackedUp},        // a key that restore has replaced
		{"config.toml", BackedUp},      // settings of the command line program
		{"config.toml.old*", BackedUp}, // replaced settings
		{TokenName, BackedUp},          // the secret of the TCP API
		{TokenName + ".old-*", BackedUp},
		{DenylistsFolder, BackedUp},
		{FoldersName, BackedUp},       // the remembered live folders, with their tickets
		{"state", BackedUp},           // roots, documents, IPNS keys, the provider journal, peers
		{"state.mark", BackedUp},      // the state's engine and generation, and its last durable commit
		{"blocks/VERSION", BackedUp},  // the store's format, then the Fence
		{"blocks/segments", BackedUp}, // the blocks, as CAR files

		{"blocks/index", Derived},       // the place of each block in the segments
		{"blocks/clean", Derived},       // says that the index was closed in order
		{"blocks/ballast", Derived},     // space to release on a full disk
		{"blocks/quarantine", Derived},  // damaged bytes, for diagnosis
		{"blocks/probe-*", Derived},     // a test whether the disk takes writes
		{"derived", Derived},            // indexes of the state
		{"lock", Derived},               // held by the repo's owner, whose process ID it contains
		{StandInName, Derived},          // held by an owner that gives way to a daemon
		{"api.sock", Derived},           // the control socket of a running daemon
		{"api.path", Derived},           // the socket's path, if that is elsewhere
		{AppFolder, Derived},            // the same two of a running app
		{"live-index-*", Derived},       // the hashes of a published folder's files, and a copy of its exclusions
		{FoldersFolder, Derived},        // the consent to run each remembered folder, and their states
		{"download-history-*", Derived}, // the files that downloads have written on this machine
		{"unfinished-*", Derived},       // the places of this machine's interrupted downloads
		{ReadingsLockName, Derived},     // held while one of the next is written
		{ReadingsPrefix + "*", Derived}, // the versions of documents that commands have last printed or saved
		{PageDownloads, Derived},        // the names and sizes of the web page's unfinished downloads
		{UploadsFolder, Derived},        // the keys and receipts of the links for uploads
		{"backup.*", Derived},           // a backup's own records, which each run writes anew
		{"state.new*", Derived},         // a backup's next state, while it arrives
		{"state.old", Derived},          // and its last, while it is replaced
		{"p2pnode-*", Derived},          // temporary folders of backup and restore
		{outfile.TempPrefix + "*", Derived},
	}
}

// ClassOf returns the class of a file, whose name is relative to the repo and has slashes.
func ClassOf(name string) Class {
	parts := strings.Split(name, "/")
	for _, e := range Files() {
		depth := min(strings.Count(e.Pattern, "/")+1, len(parts))
		if ok, _ := path.Match(e.Pattern, path.Join(parts[:depth]...)); ok {
			return e.Class
		}
	}
	return Unlisted
}
