package node_test

// membersMethods returns the rows of methods for membership.
func membersMethods() []method { return nil }
