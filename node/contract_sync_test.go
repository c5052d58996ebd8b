package node_test

// syncMethods returns the rows of methods for the sync of private documents.
func syncMethods() []method {
	return []method{
		{"replica.Doc.Removed", reports | onPrivate, nil},
		{"replica.Doc.Sync", onPrivate | mayFail, nil}, // other rows invite devices that are not online
	}
}
