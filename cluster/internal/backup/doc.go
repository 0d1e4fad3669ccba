// Package backup writes the registry to a file, and restores topics and channels from such a file.
//
// Write produces the format of the snapfile package. A Restorer compares a file with the registry and
// commits the difference as ordinary changes, so sessions and change numbers survive a restore. It
// validates the whole file before it changes anything, and an interrupted restore withdraws what it
// has queued, and can be repeated. A restore keeps the file's declarations, except of channels that have
// been deleted here, in the registry or on an nsqd.
package backup
