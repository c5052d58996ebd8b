package node_test

// keeperMethods returns the rows of methods for keepers.
func keeperMethods() []method { return nil }
