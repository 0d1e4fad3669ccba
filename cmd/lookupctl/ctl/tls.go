package ctl

import "github.com/spf13/cobra"

func (p *program) tlsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tls",
		Short: "Manage TLS certificates",
		Long: `tls creates a certificate authority (CA) and issues certificates, for clusters
that do not have a CA of their own. It generates ECDSA P-256 keys, in files that
only their owner can read.`,
		Example: `  lookupctl tls init lookup1 lookup2 lookup3 --client admin
  lookupctl tls inspect certs/lookup1.pem
  lookupctl tls renew`,
	}
	cmd.AddCommand(p.tlsInit(), p.tlsRenew(), p.tlsInspect(), p.tlsStatusCommand())
	return cmd
}
