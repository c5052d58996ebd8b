package control

import "net/http"

// routeDevice adds the routes for linked devices.
func (s *server) routeDevice(*http.ServeMux) {}

// deviceFeatures returns the rows of features for linked devices.
func deviceFeatures() []feature { return nil }

// deviceClasses returns the rows of classes for linked devices.
func deviceClasses() []class { return nil }
