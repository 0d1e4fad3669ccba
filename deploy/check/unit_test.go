package check

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
)

// unit holds the values of a unit file by key, in order.
type unit map[string][]string

func parseUnit(path string) (unit, error) {
	text, err := os.ReadFile(path)
	u := unit{}
	for line := range strings.Lines(string(text)) {
		if key, value, assigns := strings.Cut(strings.TrimSpace(line), "="); assigns && key[0] != '#' {
			u[key] = append(u[key], value)
		}
	}
	return u, err
}

// readUnit parses the unit of a replica, and checks that it has the keys that tests rely on.
func readUnit(path string) (unit, error) {
	u, err := parseUnit(path)
	for _, key := range []string{"ExecStart", "StateDirectory", "User", "TimeoutStopSec", "RestartPreventExitStatus"} {
		err = errors.Join(err, unless(len(u[key]) == 1, "%s: %s is there %d times, want once", path, key, len(u[key])))
	}
	return u, err
}

// args returns the flags of ExecStart.
func (u unit) args() []string { return strings.Fields(u["ExecStart"][0])[1:] }

// checkSystemd checks the unit files in a directory. stops is the longest time that a shutdown can
// take.
func checkSystemd(dir string, stops time.Duration) error {
	u, err := readUnit(dir + "/raftlookupd.service")
	if err != nil {
		return err
	}
	users, usersErr := os.ReadFile(dir + "/raftlookupd.sysusers")
	settings, settingsErr := readSettings(dir + "/raftlookupd.default")
	c, parseErr := parsed(u.args(), settings)
	state, user := "/var/lib/"+u["StateDirectory"][0], u["User"][0]
	timeout, timeoutErr := time.ParseDuration(u["TimeoutStopSec"][0] + "s")
	return errors.Join(usersErr, settingsErr, parseErr, timeoutErr,
		unless(parseErr != nil || c.DataPath == state, "-data-path is %s, but the unit may write to %s only",
			c.DataPath, state),
		unless(slices.Contains(strings.Fields(string(users)), user), "raftlookupd.sysusers does not make the user %s",
			user),
		unless(slices.Contains(u["RestartForceExitStatus"], "SIGHUP"), "an early reload would stop the service"),
		unless(timeout > stops, "TimeoutStopSec is %v, but a stop takes up to %v", timeout, stops))
}

// parsed returns the settings of a replica. Unlike the program, it treats an ignored setting as an
// error.
func parsed(args, env []string) (config.Config, error) {
	c, err := config.Parse(args, env, io.Discard)
	for _, warning := range c.Log.Warnings {
		err = errors.Join(err, unless(!strings.Contains(warning, "ignored"), "%s", warning))
	}
	return c, err
}

// readSettings returns the variables of an EnvironmentFile, including those that are commented out.
// The configuration file that one of them names does not exist here, so the documented example is
// substituted.
func readSettings(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	var settings []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimPrefix(strings.TrimSpace(line), "#"); strings.HasPrefix(line, "RAFTLOOKUPD_") {
			settings = append(settings,
				strings.Replace(line, "=/etc/raftlookupd.toml", "="+root+"/docs/raftlookupd.example.toml", 1))
		}
	}
	return settings, err
}

// unless returns an error if the condition is false.
func unless(so bool, format string, args ...any) error {
	if so {
		return nil
	}
	return fmt.Errorf(format, args...)
}
