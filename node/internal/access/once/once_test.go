package once

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// With sync.OnceValue, the second caller would keep the bubble's clock from advancing.
func TestWaitersLetVirtualTimePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		value := Value(func() int {
			time.Sleep(time.Second)
			calls++
			return calls
		})

		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() {
				if got := value(); got != 1 {
					t.Errorf("got the result of call %d, want that of the first", got)
				}
			})
		}
		callers.Wait()
	})
}
