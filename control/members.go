package control

import "net/http"

// routeMembers adds the routes for membership.
func (s *server) routeMembers(*http.ServeMux) {}

// membersFeatures returns the rows of features for membership.
func membersFeatures() []feature { return nil }

// membersClasses returns the rows of classes for membership.
func membersClasses() []class { return nil }
