package fetch

// The limits that the tests exceed.
const (
	DialsMax    = dialsMax
	SearchesMax = searchesMax
	ChannelsMax = channelsMax
	BackoffMax  = backoffMax
)
