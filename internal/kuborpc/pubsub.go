package kuborpc

func (s *server) pubsubCommands() map[string]command { return nil }
