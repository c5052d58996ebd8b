package app

import "context"

// Twin is a document that has the name of another, or has changed since it was merged into that.
type Twin struct {
	ID   string
	Page WorkspaceDoc // the one that the name opens
}

// Twins returns the documents that await [Workspace.Merge]. It reads every merged twin and its page.
func (w *Workspace) Twins(ctx context.Context) (twins []Twin, err error) {
	list, err := w.space.Twins(ctx)
	for _, t := range list {
		twins = append(twins, Twin{t.ID.String(), workspaceDocOf(t.Page)})
	}
	return twins, err
}

// Conflict is a value that both a page and its twin have changed. The page has kept its own scalar or attachment, or has
// both versions of a text.
type Conflict struct {
	Twin string   // an ID, by which LoadIn opens the other value
	Path []string // the stored keys that lead to the value
}

// Merged is the outcome of [Workspace.Merge].
type Merged struct {
	Page      WorkspaceDoc
	Conflicts []Conflict // of this call
}

// Merge makes one page of the documents that members have created under one name while apart. It takes that name, or the
// ID of any of them. The page gets the texts, formats, items, counts and attachments of its twins, which leave
// [Workspace.Docs]. An app that shows a twin should then load the page. The next call brings later edits of a twin over.
//
// It does nothing if no twin is due, so call it whenever the app opens a page. Otherwise it needs the role Write.
func (w *Workspace) Merge(ctx context.Context, nameOrID string) (Merged, error) {
	outcome, err := w.space.Merge(ctx, nameOrID)
	var merged Merged
	if err == nil {
		merged.Page = workspaceDocOf(outcome.Page)
	}
	for _, c := range outcome.Conflicts {
		merged.Conflicts = append(merged.Conflicts, Conflict{c.Twin.String(), c.Path})
	}
	return merged, err
}
