// Package platform does for each operating system what Go's standard library does not. It locks and
// replaces files, syncs folders, and asks for free space and limits. It also tells apart errors of
// the disk and of connections. Lacks names what cannot be had outside Linux.
//
// It starts no goroutine. FreeSpace, Rename and Sync block as long as the disk does.
package platform
