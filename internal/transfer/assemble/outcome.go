package assemble

// Outcome is how an attempt at a download has ended.
type Outcome int

// The outcomes.
const (
	// Interrupted keeps the download for a later attempt.
	Interrupted Outcome = iota
	// Complete ends the download.
	Complete
	// Abandoned keeps no download that this attempt began: it was a dry run, or has filled the storage and
	// would keep every other write out.
	Abandoned
)
