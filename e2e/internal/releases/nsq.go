package releases

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// OlderNSQ returns the earlier versions of NSQ that have a module in e2e/internal/oldnsq, oldest first.
func OlderNSQ() []string { return []string{"1.2.0", "1.2.1"} }

// BuildNSQ returns a cached directory with the nsqlookupd, nsqd and nsqadmin of the given version,
// building them if necessary. The version must be one of OlderNSQ. root is the root of the
// repository.
func BuildNSQ(root, cache, version string) (string, error) {
	module := filepath.Join(root, "e2e", "internal", "oldnsq", version)
	requirements, err := os.ReadFile(filepath.Join(module, "go.mod"))
	if err != nil {
		return "", err
	}
	key := fmt.Sprintf("nsq-%s-%.6x", version, sha256.Sum256(requirements))
	return cached(cache, key, func(output string) error {
		const apps = "github.com/nsqio/nsq/apps/"
		return goBuild(module, output, apps+"nsqlookupd", apps+"nsqd", apps+"nsqadmin")
	})
}
