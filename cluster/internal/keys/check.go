package keys

import "fmt"

// CheckFile returns the error that Store.ReadFile would return for path.
func CheckFile(path string) error {
	if _, err := readFile(path); err != nil {
		return fmt.Errorf("%w: %w", ErrFile, err)
	}
	return nil
}
