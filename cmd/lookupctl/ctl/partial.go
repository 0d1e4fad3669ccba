package ctl

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

// A replica shows a client only the topics that it may read, and their nsqds and findings. A command
// that copies, judges or changes all of them calls one of these functions after its reads.

const needsAllTopics = "use credentials that can read all topics"

func (p *program) addPartial(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.flags.partial, "partial", false, "succeed although this client may read only some topics")
}

// requireWhole returns an error if c has seen only a part of the registry.
func requireWhole(c *client.Client) error {
	if err := c.Partial(); err != nil {
		return fmt.Errorf("%w; %s", err, needsAllTopics)
	}
	return nil
}

// requireWholeOrFlag is like requireWhole for a command that has --partial.
func (p *program) requireWholeOrFlag() error {
	if err := requireWhole(p.client); err != nil && !p.flags.partial {
		return fmt.Errorf("%w, or pass --partial", err)
	}
	return nil
}

// warnIfPartial is for a command that only displays what it has read.
func (p *program) warnIfPartial() {
	if err := p.client.Partial(); err != nil {
		p.out.Warn(err.Error() + ", so the output may be incomplete")
	}
}
