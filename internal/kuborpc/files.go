package kuborpc

func (s *server) filesCommands() map[string]command { return nil }
