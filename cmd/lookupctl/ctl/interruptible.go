package ctl

import "context"

// interruptible returns the result of work, or an error as soon as ctx ends. It is for reading and parsing
// input, which cannot be canceled, so work must change nothing: it is left to end with the process.
func interruptible[T any](ctx context.Context, work func() (T, error)) (T, error) {
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = work()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return *new(T), ctx.Err()
	}
}
