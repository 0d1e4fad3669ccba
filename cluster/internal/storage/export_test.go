package storage

import "os"

// VerifyPages verifies the structure of the bbolt file at path.
func VerifyPages(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	_, err = verifyPages(path, info.Size())
	return err
}

// TermOf returns the term that LogFile holds.
func TermOf(c *Contents) uint64 { return c.term }
