package exchange

import "math/rand/v2"

// SetSeed makes the random choices of the state machines depend on seed. Call it before Run.
func (x *Exchange) SetSeed(seed uint64) { x.newSeed = rand.New(rand.NewPCG(seed, 0)).Uint64 }
