package swarm

// The limits that the tests exceed.
const (
	LoadsMax        = loadsMax
	IdleMax         = idleMax
	ServedBlocksMax = servedBlocksMax
	UnusedTime      = unusedTime
	ChannelsMax     = channelsMax
	ReceiversMax    = receiversMax
)
