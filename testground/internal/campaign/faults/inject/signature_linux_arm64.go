package inject

// olderSignatures returns nothing: arm64 has only the calls that take a folder's descriptor.
func olderSignatures() map[int32]signature { return nil }
