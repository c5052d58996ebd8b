package stored

// Spawn runs f in a goroutine that Close and Forget wait for. Once either was called it does nothing, and reports
// false.
func (d *Doc) Spawn(f func()) bool {
	d.set.mu.Lock()
	if d.Forgotten() {
		d.set.mu.Unlock()
		return false
	}
	d.running.Add(1)
	d.set.mu.Unlock()
	if !d.set.Spawn(func() { defer d.running.Done(); f() }) {
		d.running.Done()
		return false
	}
	return true
}

// AddTask counts a goroutine that the caller starts, and that AwaitTasks is to wait for.
func (d *Doc) AddTask() (done func()) {
	d.running.Add(1)
	return d.running.Done
}

// AwaitTasks waits for the goroutines of a forgotten document.
func (d *Doc) AwaitTasks() { d.running.Wait() }
