package dialerr

import ma "github.com/multiformats/go-multiaddr"

// Explain returns the error of a dial in plain words about subject, with a method Remedy. own are the addresses of
// this machine. An error that is not understood is returned as it is.
func Explain(subject string, err error, own []ma.Multiaddr) error {
	c := Of(err).From(own)
	if c == Unknown {
		return err
	}
	return &explained{subject, c, err}
}

type explained struct {
	subject string
	cause   Cause
	err     error
}

func (e *explained) Error() string  { return e.subject + " " + e.cause.Words() }
func (e *explained) Remedy() string { return e.cause.Remedy() }
func (e *explained) Unwrap() error  { return e.err }
