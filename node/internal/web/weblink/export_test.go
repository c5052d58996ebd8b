package weblink

var KeyOf = keyOf
