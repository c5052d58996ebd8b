package peerscore

const PeersMax = peersMax
