package control

import "net/http"

// routeKeeper adds the routes for keepers.
func (s *server) routeKeeper(*http.ServeMux) {}

// keeperFeatures returns the rows of features for keepers.
func keeperFeatures() []feature { return nil }

// keeperClasses returns the rows of classes for keepers.
func keeperClasses() []class { return nil }
