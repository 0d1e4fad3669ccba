package netlab

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// inNamespace runs f on a thread that has entered a network namespace. A socket stays in the
// namespace in which it was created, whichever thread uses the socket later. f must not create
// sockets from other goroutines.
func inNamespace(namespace string, f func()) error {
	there, err := os.Open(namespaces + "/" + namespace)
	if err != nil {
		return err
	}
	defer there.Close()
	// It is safe to read the namespace before locking the thread, because every unlocked thread is
	// in the original namespace.
	here, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer here.Close()
	runtime.LockOSThread()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter %s: %w", namespace, err)
	}
	f()
	if err := unix.Setns(int(here.Fd()), unix.CLONE_NEWNET); err != nil {
		// Leave the thread locked, so that it exits with its goroutine instead of being reused.
		return fmt.Errorf("leave %s: %w", namespace, err)
	}
	runtime.UnlockOSThread()
	return nil
}
