package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

const (
	program   = "raftlookupd"
	envPrefix = "RAFTLOOKUPD_"
)

// emptyOverride is the warning about an empty value that overrides a file or a protection.
const emptyOverride = "%s: is empty, and discards the value of %s"

// Parse returns the validated Config for a command line (without the program name), an environment
// ("KEY=value") and the file that either of them names. For -help and -version, Parse prints to the
// given writer and returns flag.ErrHelp or ErrVersion. Any other error is a usage error with one
// line per problem.
func Parse(args, environ []string, out io.Writer) (Config, error) {
	return newParser().parse(args, environ, out)
}

// ParseFor is like Parse, but uses the given hostname for the defaults that depend on the hostname.
func ParseFor(hostname string, args, environ []string, out io.Writer) (Config, error) {
	p := newParser()
	p.config = defaults(hostname)
	return p.parse(args, environ, out)
}

func newParser() *parser {
	hostname, _ := os.Hostname() // The defaults are valid without one.
	return &parser{
		options: options(),
		config:  defaults(hostname),
		given:   given{},
		origins: map[string]place{},
		paths:   map[string]string{},
		lstat:   os.Lstat,
	}
}

func (p *parser) parse(args, environ []string, out io.Writer) (Config, error) {
	line, err := p.parseArgs(args, out)
	if err != nil {
		return Config{}, err
	}
	env := p.environment(environ)
	if path, err := p.takeConfigPath(line, env); err != nil {
		p.problems = append(p.problems, err)
	} else if path != "" {
		p.given["config"] = place{name: "-config"}
		p.paths["config"] = path
		p.apply(p.readSettings(path))
	}
	p.apply(env)
	p.apply(line)
	p.config.complete(p.given)
	p.rejectSlips()
	// Skip validation after a parse error, because validation would report the same mistake again.
	if len(p.problems) == 0 {
		p.problems = append(p.problems, p.asTyped(p.config.Validate()))
	}
	if err := errors.Join(p.problems...); err != nil {
		return Config{}, err
	}
	p.config.warnAboutRisks(p.warn)
	p.config.Log.Warnings = p.warnings
	return p.config, nil
}

// takeConfigPath returns the path given by -config or its environment variable, and removes that
// option from both maps.
func (p *parser) takeConfigPath(line, env map[string]typed) (string, error) {
	named, inherited := overriding("config", line, env), env["config"]
	delete(line, "config")
	delete(env, "config")
	text, _ := named.value.(string)
	path, err := p.cleanValue(p.option("config"), text, named.at)
	if err != nil {
		return "", fmt.Errorf("%s: %w", named.at, err)
	}
	if path == "" && inherited.at != named.at && inherited.value != nil {
		p.warn(emptyOverride, named.at, inherited.at)
	}
	return path, nil
}

func (p *parser) option(name string) option {
	return p.options[slices.IndexFunc(p.options, func(o option) bool { return o.name == name })]
}

type parser struct {
	options  []option
	config   Config
	given    given
	problems []error
	warnings []string
	slips    []slip
	// origins holds the file and line of each environment variable, where they are known.
	origins map[string]place
	// paths holds the files and directories that were set, by option name.
	paths map[string]string
	// lstat is os.Lstat, except in tests.
	lstat func(path string) (os.FileInfo, error)

	// takesArgument is set for a command that expects a word after its flags.
	takesArgument bool
}

func (p *parser) fail(format string, args ...any) {
	p.problems = append(p.problems, fmt.Errorf(format, args...))
}

func (p *parser) warn(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

// environment returns the values in the environment by option name. An empty variable counts as
// unset, because Docker Compose turns unset variables into empty ones.
func (p *parser) environment(environ []string) map[string]typed {
	known := map[string]string{}
	for _, o := range p.options {
		if o.inEnv() {
			known[o.env()] = o.name
		}
	}
	values := map[string]typed{}
	for _, entry := range environ {
		key, value, _ := strings.Cut(entry, "=")
		if serviceVariable(key, value) {
			continue
		}
		if !strings.HasPrefix(key, envPrefix) {
			p.checkPrefix(key, value)
			continue
		}
		switch name, ok := known[key]; {
		case !ok:
			p.unknownVariable(key, value)
		case value == "":
			delete(values, name)
		default:
			values[name] = typed{value, p.variable(key)}
		}
	}
	return values
}

// variable returns the place of an environment variable.
func (p *parser) variable(key string) place {
	at := p.origins[key]
	at.name = key
	return at
}

func (p *parser) unknownVariable(key, value string) {
	name, at := strings.TrimPrefix(key, envPrefix), p.variable(key)
	if o, ok := p.guessOption(name); ok {
		p.noteSlip(o, value, "%s: no such setting in the environment: did you mean %s?", at, o.env())
		p.warn("%s: ignored, because raftlookupd has no such setting: did you mean %s?", at, o.env())
		return
	}
	if strings.HasPrefix(name, "CONF") || strings.HasPrefix(name, "CFG") || strings.HasPrefix(name, "SETTINGS") {
		p.noteUnreadSettings(valuesIn(value), "%s: no such setting: did you mean %sCONFIG?", at, envPrefix)
	}
	p.warn("%s: ignored, because raftlookupd has no such setting", at)
}

// serviceVariablePattern matches automatically generated variables. Kubernetes sets them in every
// container if there is a Service named raftlookupd or raftlookupd-…, and Docker sets them for a
// link to a container with such a name.
var serviceVariablePattern = regexp.MustCompile(
	`^[^=]*(_SERVICE_(HOST|PORT)|_PORT_[0-9]+(_|=)|_PORT=.*://|_ENV_|_NAME=/[^/]+/[^/]+$)`)

// serviceVariable reports whether Kubernetes or Docker generated the variable.
func serviceVariable(key, value string) bool {
	return serviceVariablePattern.MatchString(key + "=" + value)
}

// apply sets options in table order, so that problems are reported in a stable order.
func (p *parser) apply(values map[string]typed) {
	for _, o := range p.options {
		if t, ok := values[o.name]; ok {
			p.set(o, t)
		}
	}
}

func (p *parser) set(o option, t typed) {
	if text, ok := t.value.(string); ok {
		text, err := p.cleanValue(o, text, t.at)
		if err != nil {
			p.fail("%s: %w", t.at, err)
			return
		}
		if o.name == "broadcast-address" {
			text = p.broadcastHost(text, t.at)
		}
		if text == "" && o.needsValue() {
			p.warn("%s: is empty, and was ignored", t.at)
			return
		}
		if o.isPath() {
			p.paths[o.name] = text
		}
		t.value = text
	}
	earlier := o.field.show(&p.config)
	if err := o.field.set(&p.config, t.value); err != nil {
		p.fail("%s: %w", t.at, err)
		return
	}
	if now := o.field.show(&p.config); (now == `""` || now == "[]") && o.mustNotLose(earlier) {
		p.warn(emptyOverride, t.at, p.given[o.name])
	}
	p.given[o.name] = t.at
	p.checkUnit(o, t)
}

// overriding returns a setting from the command line, or else from the environment.
func overriding(name string, line, env map[string]typed) typed {
	if given, ok := line[name]; ok {
		return given
	}
	return env[name]
}
