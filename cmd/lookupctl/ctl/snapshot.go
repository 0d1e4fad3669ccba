package ctl

import "github.com/spf13/cobra"

func (p *program) snapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Back up and restore the registry",
		Long: `snapshot saves the cluster's topics, channels and registrations to a file, and
restores topics and channels from such a file. Every command verifies the whole
file. Transfers can take as long as they need, because --timeout limits only the
time without progress.`,
		Example: `  lookupctl snapshot save registry.snap
  lookupctl snapshot inspect registry.snap
  lookupctl snapshot restore registry.snap`,
	}
	cmd.AddCommand(p.snapshotSave(), p.snapshotRestore(), p.snapshotInspect())
	return cmd
}
