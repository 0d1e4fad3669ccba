package config

import (
	"fmt"
	"strings"
)

// unknownCommand returns an error that lists the commands.
func unknownCommand(name string) error {
	var all []string
	for _, c := range Commands() {
		all = append(all, strings.Fields(c.Line)[1])
	}
	last := len(all) - 1
	return fmt.Errorf(
		"unknown command %q: the commands are %s; to start a replica, pass only flags (%s -help lists both)",
		name, strings.Join(all[:last], ", ")+" and "+all[last], program)
}
