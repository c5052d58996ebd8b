package node_test

// denyMethods returns the rows of methods for public gateways and routers.
func denyMethods() []method {
	return []method{
		{"node.Node.DenylistWarnings", reports, with()},
		{"node.Node.CheckName", reports | takesZero, with("example.org", "path")},
		{"node.Node.CheckPath", reports, ofPath},
		{"node.Node.IsPublished", 0, ofDir},
	}
}
