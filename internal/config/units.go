package config

import "time"

// checkUnit warns of a duration without a unit. Files of nsqlookupd, and of earlier releases, may have such numbers.
func (p *parser) checkUnit(o option, t typed) {
	number, bare := t.value.(int64)
	if _, duration := o.field.(durationField); duration && bare && number != 0 {
		p.warn(`%s: %d has no unit and means %v, because it counts milliseconds: write %s, or "%ds" if these are seconds`,
			t.at, number, time.Duration(number)*time.Millisecond, o.field.show(&p.config), number)
	}
}

// twoPings is the time in which an nsqd sends two PINGs (nsqio/nsq, nsqd/lookup.go).
const twoPings = 30 * time.Second

// doubts warns of settings that are valid, but may not mean what the operator wanted.
func (c *Config) doubts(warn func(format string, args ...any)) {
	if at, ok := c.given["inactive-producer-timeout"]; ok && c.InactiveTimeout < twoPings {
		warn("%s: nsqds send a PING every 15 seconds, so with %v lookups leave out some that live: write 30s or more",
			at, c.InactiveTimeout)
	}
	if c.Security.RequiresClientCertificate() && !c.Given("tls-required") {
		warn("%s: %s also closes plain HTTP. nsqd cannot present a certificate, so it will create new topics without "+
			"their channels and lose messages: set -tls-required=false to keep plain HTTP open, or true if a proxy "+
			"presents one for each nsqd", c.Place("tls-client-auth-policy"), c.Security.ClientAuth)
	}
	if c.Security.Required == "tcp-https" { // nsqio/nsq, apps/nsqd/options.go
		warn("%s: tcp-https refuses each nsqd that has no TLS client beside it, because nsqd speaks plain TCP to lookupds, and it redirects plain HTTP. "+
			"In nsqd it is the weaker value: write true to only redirect HTTP, or all to refuse such nsqds too",
			c.given.Place("tls-required"))
	}
}
