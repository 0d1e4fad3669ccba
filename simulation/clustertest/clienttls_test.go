package clustertest

import (
	"crypto/tls"
	"net/http"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// issueFor returns the files of a certificate for a host, and of its new CA.
func (w *world) issueFor(host string) certs.Files {
	ca := certstest.New(w.T, "CA of "+host)
	files := ca.Replica(w.T)
	certstest.Write(w.T, files, ca.Issue(w.T, time.Now(), host), nil)
	return files
}

// clientTLS returns the settings of a client of r1. It presents its certificate, if it has one, whichever CAs the
// replica asks for.
func (w *world) clientTLS(files certs.Files) *tls.Config {
	c, err := files.Client()
	w.Must(err)
	c.ServerName = "r1"
	if files.Cert != "" {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &c.Certificates[0], nil
		}
	}
	return c
}

// startHTTPS starts r1 with a certificate, which the operator also presents as a client.
func (w *world) startHTTPS(files certs.Files, flags ...string) replica {
	r := w.AddReplica("r1", append(flags, "-tls-cert="+files.Cert, "-tls-key="+files.Key)...)
	r.TLS = w.clientTLS(files)
	w.start(r)
	return r
}

// checkServesTLS checks whether both client ports serve a client with the given settings.
func (w *world) checkServesTLS(r replica, who string, settings *tls.Config, want bool) {
	client := w.NewClient(w.Operator, r)
	client.TLS = settings
	if _, err := client.Topics(); (err == nil) != want {
		w.Errorf("the HTTP port must serve %s: %t, but the error is %v", who, want, err)
	}
	nsqd := w.dial(w.Operator, r.TCPAddress())
	nsqd.Conn = tls.Client(nsqd.Conn, settings)
	err := nsqd.Send("  V1")
	if err == nil {
		_, err = nsqd.Identify(nsqdconn.Identity("nsqd", 4150, 4151))
	}
	if (err == nil) != want {
		w.Errorf("the TCP port must serve %s: %t, but the error is %v", who, want, err)
	}
}

func TestMinimumTLSVersion(t *testing.T) {
	for name, oldest := range map[string]uint16{
		"tls1.0": tls.VersionTLS10,
		"tls1.1": tls.VersionTLS11,
		"tls1.2": tls.VersionTLS12,
		"tls1.3": tls.VersionTLS13,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				files := w.issueFor("r1")
				r := w.startHTTPS(files, "-tls-min-version="+name)
				for version := uint16(tls.VersionTLS10); version <= tls.VersionTLS13; version++ {
					client := w.clientTLS(certs.Files{CA: files.CA})
					client.MinVersion, client.MaxVersion = version, version
					w.checkServesTLS(r, tls.VersionName(version), client, version >= oldest)
				}
			})
		})
	}
}

func TestClientCertificatePolicy(t *testing.T) {
	for name, test := range map[string]struct {
		policy                       string
		hasCA                        bool
		servesAnonymous, servesAlien bool
	}{
		"only a CA":         {"", true, true, false},
		"request":           {"request", false, true, true},
		"require":           {"require", false, false, true},
		"require with a CA": {"require", true, false, false},
		"require-verify":    {"require-verify", true, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				ours, alien := w.issueFor("r1"), w.issueFor("alien")
				alien.CA = ours.CA
				flags := []string{"-tls-client-auth-policy=" + test.policy}
				if !test.servesAnonymous {
					flags = append(flags, "-tls-required=true")
				}
				if test.hasCA {
					flags = append(flags, "-tls-root-ca-file="+ours.CA)
				}
				r := w.startHTTPS(ours, flags...)
				w.checkServesTLS(r, "a certificate of its CA", w.clientTLS(ours), true)
				w.checkServesTLS(r, "a certificate of another CA", w.clientTLS(alien), test.servesAlien)
				w.checkServesTLS(r, "no certificate", w.clientTLS(certs.Files{CA: ours.CA}), test.servesAnonymous)

				// Plain HTTP must not be a way around a required certificate.
				if _, err := w.NewClient(w.Operator, r).Topics(); (err == nil) != test.servesAnonymous {
					w.Errorf("plain HTTP: the error is %v", err)
				}
				if got := w.status(r).Members[0].ClientTLS; got.CertificateRequired == test.servesAnonymous {
					w.Errorf("the status has %+v", got)
				}
			})
		})
	}
}

func TestNsqdIsExemptFromTLS(t *testing.T) {
	const required = "-tls-required=true"
	for name, test := range map[string]struct {
		flags    []string
		isExempt bool
	}{
		"by default":           {[]string{required}, true},
		"true":                 {[]string{required, "-tls-exempt-nsqd=true"}, true},
		"false":                {[]string{required, "-tls-exempt-nsqd=false"}, false},
		"TLS for all":          {[]string{"-tls-required=all"}, false},
		"certificate required": {[]string{required, "-tls-client-auth-policy=require"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.startHTTPS(w.issueFor("r1"), test.flags...)
				plain := w.NewClient(w.AddMachine("nsqd"), r)
				for target, isServed := range map[string]bool{
					"/channels?topic=jobs": test.isExempt,
					"/channels?topic=*":    false,
					"/lookup?topic=jobs":   false,
				} {
					want := http.StatusPermanentRedirect
					if isServed {
						want = http.StatusOK
					}
					if got, err := plain.Get(target); got.Code != want {
						w.Errorf("plain GET %s: status %d, error %v, want %d", target, got.Code, err, want)
					}
				}
				if got := w.status(r).Members[0].ClientTLS; got.NsqdExempt != test.isExempt {
					w.Errorf("the status has %+v", got)
				}
			})
		})
	}
}
