// Package disk provides file systems that can hang, fill up or lose power.
//
// Each file system is an ext4 image that a shell mounts in its own mount namespace. The shell thaws
// and unmounts the image when the shell's standard input closes, so nothing is left behind even if
// the caller is killed. The package needs root, mkfs.ext4 (e2fsprogs) and loop devices. It starts
// no goroutines.
package disk
