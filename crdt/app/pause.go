package app

// Pause stops all networking, for the time that the app is in the background. Unlike [App.SetOnline] it closes the
// connections, and stops looking for peers. Edits work, and are sent after Resume: see [Doc.WaitDelivered].
func (a *App) Pause() error { return a.node.Pause() }

// Resume ends a pause. Documents sync with the reachable members within two seconds, unless [App.SetOnline] has stopped
// them. It resumes even if it fails to reopen a port that the system has closed.
func (a *App) Resume() error { return a.node.Resume() }
