package machine

// Outbox decides when a peer's next Send begins. Its owner keeps the contents.
type Outbox struct {
	Send func() bool // begins a Send if one is due, and reports whether it did

	touched, sending, closed bool
}

// IsSending reports whether a Send has not ended yet.
func (o *Outbox) IsSending() bool { return o.sending }

// Close records that the peer has disconnected.
func (o *Outbox) Close() { o.closed = true }

// Outboxes lets everything that one Step sends to a peer share one message. The zero value is ready.
type Outboxes struct{ touched []*Outbox }

// Touch includes the outbox in the next Flush.
func (s *Outboxes) Touch(o *Outbox) {
	if !o.touched {
		o.touched = true
		s.touched = append(s.touched, o)
	}
}

// Sent ends a Send, so that the next can begin.
func (s *Outboxes) Sent(o *Outbox) {
	o.sending = false
	s.Touch(o)
}

// Flush begins the Sends that are due at the end of a Step.
func (s *Outboxes) Flush() {
	for _, o := range s.touched {
		if !o.sending && !o.closed {
			o.sending = o.Send()
		}
		o.touched = false
	}
	clear(s.touched)
	s.touched = s.touched[:0]
}
