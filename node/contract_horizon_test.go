package node_test

// horizonMethods returns the rows of methods for the compaction of private documents.
func horizonMethods() []method {
	return []method{{"replica.Doc.CompactNow", varies | onPrivate, nil}, {"replica.Doc.CompactionStatus", onPrivate, nil}}
}
