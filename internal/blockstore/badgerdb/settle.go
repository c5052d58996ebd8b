package badgerdb

import (
	"fmt"
	"sync"
)

// settler makes badger's writes through memory maps durable, on systems where its msync does not.
type settler struct {
	flush func() error            // hands all that was written through maps to the system
	sync  func(name string) error // makes a file, or a folder's names, durable

	mu      sync.Mutex      // one at a time; guards the following
	settled map[string]bool // tables, which never change
}

// settle makes the database in dir durable. Other goroutines may write meanwhile.
func (s *settler) settle(dir string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.flush(); err != nil {
		return fmt.Errorf("sync database %s: %w", dir, err)
	}

	// Each table is synced once. The set is built anew, so that it forgets the tables that compaction has removed.
	tables, err := filesOf(dir, tableExt)
	if err != nil {
		return err
	}
	settled := make(map[string]bool, len(tables))
	for _, name := range tables {
		if !s.settled[name] {
			if err := s.sync(name); err != nil {
				return fmt.Errorf("sync database %s: %w", dir, err)
			}
		}
		settled[name] = true
	}
	s.settled = settled

	logs, err := filesOf(dir, logExt)
	if err != nil {
		return err
	}
	if len(logs) == 0 {
		return nil
	}
	if err := s.sync(logs[len(logs)-1]); err != nil { // each earlier log was synced while it was the last
		return fmt.Errorf("sync database %s: %w", dir, err)
	}
	return nil
}
