// Package eventually waits in tests. A test that sleeps is slow on a fast machine, and fails on a
// slow one. So True polls, and reports at the timeout what was still wrong. A test that something
// does not happen waits for an event that happens instead.
package eventually
