package control

import "time"

// Doc describes a document.
type Doc struct {
	ID      string   `json:"id"`
	Name    string   `json:"name,omitempty"` // local to this node
	Commits int      `json:"commits"`
	Heads   []string `json:"heads"`
	// Damaged describes the damage and its remedy, or is "".
	Damaged string `json:"damaged,omitempty"`
	// TicketState is "pending" or "refused" while a ticket's role has not been granted, else "".
	TicketState string `json:"ticket_state,omitempty"`
	// Recoverable lists, by their heads, the versions that the node saved before a removal voided work.
	Recoverable [][]string `json:"recoverable,omitempty"`
	// LostWork is set for an owner while work of a lost device is void: see Client.ReapplyDoc.
	LostWork *LostWork `json:"lost_work,omitempty"`
	// Private marks a document of version 2.
	Private bool `json:"private,omitempty"`
	// RemovedBy is the device that removed this one from a private document, once a member has proven that.
	RemovedBy string `json:"removed_by,omitempty"`
	// Locked counts the commits that reads omit because a key is missing. A list of documents leaves it out.
	Locked int `json:"locked,omitempty"`
}

// Value is a value in a document.
type Value struct {
	Value  any `json:"value"`
	Locked int `json:"locked,omitempty"` // as in Doc
}

// Edited holds the commit of an edit, or "" if nothing changed.
type Edited struct {
	Commit string `json:"commit"`
	// Replaced is "map" or "list" if a text has taken the place of one.
	Replaced string `json:"replaced,omitempty"`
}

// Delta describes a change to a document.
type Delta struct {
	Path   string `json:"path"` // as returned by Pointer; "" means any path
	Author string `json:"author,omitempty"`
	Local  bool   `json:"local,omitempty"`
	Voided bool   `json:"voided,omitempty"`
	Locked int    `json:"locked,omitempty"` // as in Doc; set only without a path
}

// Entry is a commit of a document.
type Entry struct {
	ID      string    `json:"id"`
	Gen     uint64    `json:"gen"`
	Author  string    `json:"author"`
	Time    time.Time `json:"time"` // by the author's clock
	Parents []string  `json:"parents"`
	Size    int       `json:"size"` // bytes of operations
	// Kind is set in a private document: "edit", "members", "keys", "horizon" or "merge".
	Kind string `json:"kind,omitempty"`
}

// Member is an author with a role in a document. In a private document it is a device, and has the other fields.
type Member struct {
	Author    string `json:"author"`
	Role      string `json:"role"`
	Person    string `json:"person,omitempty"`     // the same for all devices of a person; "" for a keeper or the recovery key
	InvitedBy string `json:"invited_by,omitempty"` // a device
	Keeper    bool   `json:"keeper,omitempty"`     // it has the role read, but no keys
	Self      bool   `json:"self,omitempty"`       // it is this node
}

// Compaction is the result of discarding a document's history.
type Compaction struct {
	Horizon   string   `json:"horizon"`   // the oldest commit kept; "" with the full history
	Forgotten int      `json:"forgotten"` // commits discarded by this call
	Pending   string   `json:"pending"`   // the next horizon; "" if there is none
	Awaited   []string `json:"awaited"`   // authors who have yet to accept Pending, by a commit or a compaction
	// Private means that the document has version 2, whose writers accept a horizon when they sync.
	Private bool `json:"private,omitempty"`
	// Due is when a private document's history before the horizon in effect may be discarded.
	Due time.Time `json:"due,omitzero"`
	// Reason says why no commit was discarded.
	Reason string `json:"reason,omitempty"`
}

// Ticket is a ticket for a share or a document.
type Ticket struct {
	Ticket string `json:"ticket"`
	Route  Route  `json:"route,omitzero"` // where it works
}
