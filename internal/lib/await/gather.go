package await

import "sync"

// Gather calls the given function concurrently for every ID, and returns the results of the calls
// that succeeded.
func Gather[T any](ids []string, ask func(id string) (T, error)) map[string]T {
	var mu sync.Mutex
	responses := make(map[string]T)
	Each(ids, func(id string) {
		if a, err := ask(id); err == nil {
			mu.Lock()
			defer mu.Unlock()
			responses[id] = a
		}
	})
	return responses
}

// Each calls f concurrently for every item, and waits for all calls to return.
func Each[T any](items []T, f func(T)) {
	var wg sync.WaitGroup
	for _, item := range items {
		wg.Go(func() { f(item) })
	}
	wg.Wait()
}

// Map calls f concurrently for every item, and returns the results in the order of the items.
func Map[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { results[i] = f(item) })
	}
	wg.Wait()
	return results
}
