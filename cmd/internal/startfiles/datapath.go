package startfiles

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
)

// CheckDataPath returns an error if the settings do not fit what is stored in cfg.DataPath.
func CheckDataPath(cfg config.Config) error {
	if info, err := os.Stat(cfg.DataPath); errors.Is(err, syscall.ENOTDIR) || (err == nil && !info.IsDir()) {
		return fmt.Errorf("%s: %s is not a directory: choose another path", cfg.Place("data-path"), cfg.DataPath)
	}
	var renamed error
	if name := datapath.MemberName(cfg.DataPath); cfg.Given("name") && name != "" && name != cfg.Name {
		renamed = fmt.Errorf("%s: the data path %s belongs to replica %q, not to %q: set the name to %[3]s",
			cfg.Place("name"), cfg.DataPath, name, cfg.Name)
	}
	return errors.Join(renamed, CheckStoredPeers(cfg))
}

// CheckStoredPeers returns an error if the peers in cfg.DataPath would make the replica open unprotected
// cluster ports. The first replica of a cluster, and one that was told to join, may have no other sign of them.
func CheckStoredPeers(cfg config.Config) error {
	unprotected := cfg.CheckClusterPorts()
	if unprotected == nil {
		return nil
	}
	if _, peers := datapath.Stored(cfg.DataPath); !cfg.IsForCluster(peers) {
		return nil
	}
	return fmt.Errorf("the data path %s belongs to a cluster: %w", cfg.DataPath, unprotected)
}

// DataPath returns the directory in which a replica would look for its data, and whether it would use a
// temporary one instead.
func DataPath(source config.Source, cfg config.Config) (path string, isTemporary bool) {
	if cfg.Given("data-path") {
		return cfg.DataPath, false
	}
	if service := source.Service; service != nil && service.StateDirectory() != "" {
		return service.StateDirectory(), false
	}
	return datapath.Find(os.Getenv(datapath.Variable)).Choose(cfg.IsStandalone())
}
