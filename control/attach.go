package control

import "net/http"

// routeAttach adds the routes for attachments.
func (s *server) routeAttach(*http.ServeMux) {}

// attachFeatures returns the rows of features for attachments.
func attachFeatures() []feature { return nil }

// attachClasses returns the rows of classes for attachments.
func attachClasses() []class { return nil }
