package config

import (
	"io"
	"strings"
	"testing"
)

func TestRestrictedClientsNeedProtectedClusterPorts(t *testing.T) {
	const (
		peerFiles = " -cluster-tls-ca=a -cluster-tls-cert=c -cluster-tls-key=k"
		certs     = "-tls-cert=c -tls-key=k -tls-root-ca-file=a "
		auth      = "-join=a -auth-file=f "
	)
	at := func(host string) string {
		return "-cluster-address=" + host + ":4162 -gossip-address=" + host + ":4163"
	}
	// Each value is the start of the error, or "" for settings that are accepted.
	for line, want := range map[string]string{
		auth:                                   "-auth-file: ",
		"-join=a -allow-nsqd=10.0.0.0/8":       "-allow-nsqd: ",
		"-join=a -http-address=127.0.0.1:4161": "-http-address: ",
		"-join=a -http-address=lookup1:4161":   "-http-address: ",
		"-join=a -tcp-address=10.0.0.1:4160":   "-tcp-address: ",
		certs + "-join=a -tls-client-auth-policy=require-verify -tls-required": "-tls-client-auth-policy: ",

		"-join=a": "",
		"-join=a -http-address=:5161 -tcp-address=[::]:5160":                         "",
		certs + "-join=a -tls-required":                                              "",
		certs + "-join=a -tls-client-auth-policy=require-verify -tls-required=false": "",

		"-auth-file=f":                                 "",
		"-auth-file=f -reader":                         "-auth-file: ",
		"-auth-file=f -bootstrap-expect=1":             "-auth-file: ",
		"-auth-file=f -cluster-address=0.0.0.0:4162":   "-auth-file: ",
		"-auth-file=f -gossip-advertise-address=a":     "-auth-file: ",
		"-auth-file=f -cluster-tls=prefer" + peerFiles: "-auth-file: ",

		auth + "-cluster-tls=off":                                    "",
		auth + "-gossip-key-file=k":                                  "",
		auth + "-cluster-tls=require" + peerFiles:                    "",
		auth + "-cluster-tls=prefer" + peerFiles:                     "-auth-file: ",
		auth + "-cluster-tls=prefer -cluster-firewalled" + peerFiles: "",
		auth + "-cluster-firewalled=false":                           "-auth-file: ",

		auth + "-cluster-address=10.0.0.1:4162":                 "-auth-file: ",
		auth + "-gossip-address=10.0.0.1:4163":                  "-auth-file: ",
		auth + at("10.0.0.1"):                                   "-auth-file: ",
		auth + at("[fd00::1]"):                                  "-auth-file: ",
		auth + at("lookup1"):                                    "-auth-file: ",
		auth + at("127.0.0.1"):                                  "",
		auth + at("localhost"):                                  "",
		auth + "-cluster-address=127.0.0.1:4162":                "-auth-file: ",
		auth + "-gossip-address=127.0.0.1:4163":                 "-auth-file: ",
		auth + "-cluster-firewalled " + at("10.0.0.1"):          "",
		auth + at("0.0.0.0"):                                    "-auth-file: ",
		auth + at("[::]"):                                       "-auth-file: ",
		auth + at("198.51.100.1"):                               "-auth-file: ",
		"-http-address=198.51.100.1:4161 " + at("198.51.100.1"): "",

		"-allow-nsqd=10.0.0.0/24 " + at("10.0.0.1"):                               "-allow-nsqd: ",
		certs + "-tls-client-auth-policy=require -tls-required " + at("10.0.0.1"): "-tls-client-auth-policy: ",

		"-http-address=127.0.0.1:4161 " + at("10.0.0.1"):   "-http-address: ",
		"-tcp-address=127.0.0.1:4160 " + at("10.0.0.1"):    "-tcp-address: ",
		"-http-address=10.0.0.1:4161 " + at("10.0.0.1"):    "",
		"-http-address=10.0.0.1:4161 " + at("lookup1"):     "-http-address: ",
		"-http-address=inner:4161 " + at("lookup1"):        "-http-address: ",
		"-http-address=Lookup1:4161 " + at("lookup1"):      "",
		"-http-address=lookup1:4161 " + at("10.0.0.1"):     "",
		"-http-address=198.51.100.1:4161 " + at("lookup1"): "",
	} {
		_, err := Parse(strings.Fields(line), nil, io.Discard)
		if (err == nil) != (want == "") || (err != nil && !strings.HasPrefix(err.Error(), want+"restricts clients")) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestAdviceOnClusterPortsIsAccepted(t *testing.T) {
	for _, mode := range []string{"", "CLUSTER_TLS=prefer CLUSTER_TLS_CA=a CLUSTER_TLS_CERT=c CLUSTER_TLS_KEY=k"} {
		var environ []string
		for setting := range strings.FieldsSeq("JOIN=a AUTH_FILE=f " + mode) {
			environ = append(environ, envPrefix+setting)
		}
		_, err := Parse(nil, environ, io.Discard)
		if err == nil {
			t.Fatalf("%q was accepted", environ)
		}
		_, advice, _ := strings.Cut(err.Error(), "confirm that with ")
		advice, _, _ = strings.Cut(advice, " ")
		c, err := Parse(nil, append(environ, advice), io.Discard)
		if err != nil || !c.ClusterFirewalled {
			t.Errorf("%q with %q: %v", environ, advice, err)
		}
	}
}
