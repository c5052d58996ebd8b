package node_test

// attachMethods returns the rows of methods for attachments.
func attachMethods() []method { return nil }
