package config

import (
	"fmt"
	"strings"
)

// commands returns the names of the subcommands.
func commands() []string {
	var names []string
	for _, w := range Commands() {
		names = append(names, strings.Fields(w.Line)[1])
	}
	return names
}

// unknownCommand returns an error that lists the commands.
func unknownCommand(name string) error {
	all := commands()
	last := len(all) - 1
	return fmt.Errorf(
		"unknown command %q: the commands are %s; to start a replica, pass only flags (%s -help lists both)",
		name, strings.Join(all[:last], ", ")+" and "+all[last], program)
}
