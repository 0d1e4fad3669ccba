package config

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

// TestParaphrasedNamesAreRejected tries each name as a file key and as an environment variable.
func TestParaphrasedNamesAreRejected(t *testing.T) {
	for name, want := range map[string]string{
		"auth_path":           "auth_file",
		"authpath":            "auth_file",
		"authentication_file": "auth_file",
		"auth_enabled":        "auth_file",
		"acl_file":            "auth_file",
		"tokens_file":         "auth_file",
		"users_file":          "auth_file",
		"trusted_nsqds":       "allow_nsqd",
		"https_only":          "tls_required",
		"allowed_nsqds":       "allow_nsqd",
		"nsqd_allowlist":      "allow_nsqd",
		"allowed_networks":    "allow_nsqd",
		"ssl_certificate":     "tls_cert",
		"cert_file":           "tls_cert",
		"enable_tls":          "tls_cert",
		"require_tls":         "tls_required",
		"tls_client_auth":     "tls_client_auth_policy",
		"cluster_ssl":         "cluster_tls",
		"gossip_secret":       "gossip_key_file",
	} {
		_, err := Parse([]string{"-config", file(t, name+` = "x"`)}, nil, io.Discard)
		if err == nil || !strings.HasSuffix(err.Error(), "did you mean "+want+"?") {
			t.Errorf("key %s: got %v, want the suggestion %s", name, err, want)
		}
		variable := envPrefix + strings.ToUpper(name)
		_, err = Parse(nil, []string{variable + "=x"}, io.Discard)
		if err == nil || !strings.HasSuffix(err.Error(), "did you mean "+envPrefix+strings.ToUpper(want)+"?") {
			t.Errorf("%s: got %v, want the suggestion %s", variable, err, want)
		}
	}
}

func TestMalformedFlagsAreRejected(t *testing.T) {
	protected := file(t, `auth_file = "a"`)
	for _, c := range []struct{ args, env, file, want string }{
		{args: "-auth-file= a", want: "did you mean -auth-file=a?"},
		{args: "-auth-file = a", want: "did you mean -auth-file=a?"},
		{args: "-cluster-tls= require", want: "did you mean -cluster-tls=require?"},
		{args: "–auth-file a", want: "did you mean -auth-file?"},
		{args: "-verbose —tls-required", want: "did you mean -tls-required?"},
		{args: "-verbose auth-file=a", want: "did you mean -auth-file?"},
		{args: "-verbose '-allow-nsqd=10.0.0.0/8'", want: "did you mean -allow-nsqd?"},
		{args: "-verbose RAFTLOOKUPD_AUTH_PATH=a", want: "did you mean -auth-file?"},
		{args: "-broadcast-address -auth-file a", want: "is followed by the flag -auth-file"},
		{args: "-data-path -config=" + protected, want: "is followed by the flag -config="},
		{args: "--name --verbose", want: "is followed by the flag --verbose"},
		{args: "-data-path -h", want: "is followed by the flag -h"},
		{args: "-data-path --help", want: "is followed by the flag --help"},
		{args: "-settings-exit-code -config=" + protected, want: "is followed by the flag -config="},
		{args: "-log-prefix -settings-exit-code=78", want: "is followed by the flag -settings-exit-code"},
		{args: "-auth-flie=a", want: "did you mean -auth-file?"},
		{args: "auth-file=a", want: "did you mean -auth-file?"},
		{args: "RAFTLOOKUPD_AUTH_FILE=a", want: "did you mean -auth-file?"},
		{args: "-log-prefix -auth-file " + file(t, "[[entry]]\nmay = ['read']"), want: "-auth-file"},
		{args: "-auth-path a", want: "did you mean -auth-file?"},
		{args: "-config= " + protected, want: "did you mean -config=" + protected},
		{args: "-verbose config=" + protected, want: "did you mean -config=" + protected},
		{env: "RAFTLOOKUPD_CONFIG_FILE=" + protected, want: "did you mean RAFTLOOKUPD_CONFIG?"},
		{args: "-auth-file=", env: "RAFTLOOKUPD_AUTH_PATH=a", want: "did you mean RAFTLOOKUPD_AUTH_FILE?"},
		{file: "auth_file = ''\nauth_path = 'a'", want: "did you mean auth_file?"},
		{file: "allow_nsqd = []\nallowed_nsqds = ['10.0.0.0/8']", want: "did you mean allow_nsqd?"},
		{file: "tls_required = false\nrequire_tls = true", want: "did you mean tls_required?"},
		{args: "-tls-cert=a -tls-key=b -tls-root-ca-file=c", file: "client_auth = 'require'", want: "auth_policy?"},
		{args: "-tls-cert=a -tls-key=b", env: "RAFTLOOKUPD_CLUSTER_SSL_CERT=a", want: "no such setting"},
		{args: "-tls-cert=d/a -tls-key=d/b", env: "RAFTLOOKUPD_AUTH_PATH=d", want: "no such setting"},
		{env: "RAFTLOOKUP_AUTH_FILE=a", want: "did you mean RAFTLOOKUPD_AUTH_FILE?"},
		{env: "raftlookupd_tls_required=true", want: "did you mean RAFTLOOKUPD_TLS_REQUIRED?"},
		{args: "-log-prefix –auth-file " + file(t, "[[entry]]\nmay = ['read']"), want: "did you mean -auth-file?"},
		{file: "authPath = 'a'", want: "did you mean auth_file?"},
		{file: "[auth]\npath = 'a'", want: "line 2: path: has no effect in the table [auth]: write auth_file"},
		{file: "[security]\ntls_cert = 'a'", want: "write tls_cert = "},
		{file: "[nsqlookupd]\nssl = true", want: "write tls_cert = "},
		{file: "[[entry]]\nname = 'anonymous'\nmay = ['read']", want: "did you mean auth_file?"},
	} {
		args := strings.Fields(c.args)
		if c.file != "" {
			args = append(args, "-config", file(t, c.file))
		}
		if _, err := Parse(args, []string{c.env}, io.Discard); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s%s%s: got %v, want %s", c.args, c.env, c.file, err, c.want)
		}
	}
}

// Ignoring either flag would leave the replica open.
func TestProtectionInAnOddPlaceIsNotIgnored(t *testing.T) {
	for _, args := range [][]string{{" -auth-file=a"}, {"start", "-auth-file=a"}} {
		if c, err := Parse(args, nil, io.Discard); err == nil && !strings.Contains(c.Effective(), `auth_file = "a"`) {
			t.Errorf("%q starts a replica without the auth file", args)
		}
	}
}

func TestFlagOfNsqlookupdTakesAnotherAsItsValue(t *testing.T) {
	for _, value := range []string{"-config=none", "--verbose", "-help"} {
		c, err := Parse([]string{"-log-prefix", value}, nil, io.Discard)
		if err != nil || c.Log.Prefix != value || len(c.Log.Warnings) != 1 {
			t.Errorf("%s: prefix %q, warnings %q, error %v", value, c.Log.Prefix, c.Log.Warnings, err)
		}
	}
}

func TestDiscardedProtectionsAndFilesWarn(t *testing.T) {
	site := file(t, "auth_file = 'a'\nallow_nsqd = ['10.0.0.0/8']\nmax_topics = 5\njoin = ['a']\ncluster_tls = 'off'")
	t.Chdir(filepath.Dir(site))
	const (
		config   = "RAFTLOOKUPD_CONFIG=r.toml"
		tls      = "-tls-cert=c -tls-key=k "
		discards = ": is empty, and discards the value of "
		repeated = ": is repeated, so its earlier value is ignored"
	)
	for _, c := range []struct{ args, env, warning, wins string }{
		{"-auth-file=", config, "-auth-file" + discards + "r.toml, line 1: auth_file", `auth_file = ""`},
		{"-allow-nsqd=,", config, "-allow-nsqd" + discards + "r.toml, line 2: allow_nsqd", "allow_nsqd = []"},
		{"-config=", config, "-config" + discards + "RAFTLOOKUPD_CONFIG", `auth_file = ""`},
		{"-gossip-key-file=", "RAFTLOOKUPD_GOSSIP_KEY_FILE=a",
			"-gossip-key-file" + discards + "RAFTLOOKUPD_GOSSIP_KEY_FILE", `gossip_key_file = ""`},
		{"-networks-file=", "RAFTLOOKUPD_NETWORKS_FILE=a",
			"-networks-file" + discards + "RAFTLOOKUPD_NETWORKS_FILE", `networks_file = ""`},
		{"-auth-file=a -auth-file=", "", "-auth-file" + repeated, `auth_file = ""`},
		{"-auth-file a --auth-file b", "", "--auth-file" + repeated, `auth_file = "b"`},
		{"-config=r.toml -config=" + file(t, ""), "", "-config" + repeated, `auth_file = ""`},
		{tls + "-tls-required -tls-required=false", "", "-tls-required" + repeated, `tls_required = "false"`},
		{tls + "-tls-required=all -tls-required=1", "", "-tls-required" + repeated, `tls_required = "true"`},
		{"-max-topics=many -max-topics=0", "", "-max-topics" + repeated, "max_topics = 0"},
		{"-max-topics=5 -max-topics=0", "", "-max-topics" + repeated, "max_topics = 0"},
		{"-http-address=127.0.0.1:4161 -http-address=", "",
			"-http-address" + repeated + "\n-http-address: is empty, and was ignored", `http_address = "0.0.0.0:4161"`},
		{"-data-path=a -data-path=", "",
			"-data-path" + repeated + "\n-data-path: is empty, and was ignored", "raftlookupd.data"},

		// These lose neither a protection nor a file by accident.
		{"-auth-file= -allow-nsqd= -config=", "", "", `auth_file = ""`},
		{"-auth-file=b -join=", config, "", `auth_file = "b"`},
		{"-config=" + file(t, ""), config, "", `auth_file = ""`},
		{"-max-topics=", config, "-max-topics: is empty, and was ignored", "max_topics = 5"},
		{"-auth-file= -auth-file=a -auth-file=a", "", "", `auth_file = "a"`},
		{"-config=" + site + " -config=r.toml", "", "", `auth_file = "a"`},
		{"-allow-nsqd=10.0.0.0/8 -allow-nsqd=", "", "", `allow_nsqd = ["10.0.0.0/8"]`},
		{tls + "-tls-required=false -tls-required", "", "", `tls_required = "true"`},
		{tls + "-tls-required -tls-required=1", "", "", `tls_required = "true"`},
		{tls + "-tls-required=ALL -tls-required=all", "", "", `tls_required = "all"`},
		{"-max-topics=5 -max-topics=+5", "", "", "max_topics = 5"},
		{"-data-path=/data -data-path=b", "", "", `data_path = "b"`},
		{"-log-level=warn -log-level=", "", "-log-level: is empty, and was ignored", `log_level = "info"`},
		{"-log-prefix=a -log-prefix=", "", "", `log_prefix = ""`},
		{"-log-level=warn -log-level=debug", "", "", `log_level = "debug"`},
	} {
		got, err := Parse(strings.Fields(c.args), []string{c.env}, io.Discard)
		if err != nil || strings.Join(got.Log.Warnings, "\n") != c.warning {
			t.Errorf("%s: warnings %q, error %v, want %q", c.args, got.Log.Warnings, err, c.warning)
		} else if !strings.Contains(got.Effective(), c.wins) {
			t.Errorf("%s: want %s in\n%s", c.args, c.wins, got.Effective())
		}
	}
}

func TestForeignNamesAreAccepted(t *testing.T) {
	foreign := file(t, `auth_http_addresses = []
http_client_tls_cert = "a"
allow_config_from_cidr = "a"
acl_http_header = "a"
max_channel_consumers = 1
db_ssl_mode = "a"
author = "a"
cluster_name = "a"
config = "a"
[database]
ssl = true
[nsqadmin]
tls_cert = "a"
`)
	environ := []string{
		"RAFTLOOKUPD_AUTH_PATH=a", // A wrapper script passes it on as the flag below.
		"RAFTLOOKUPD_CONFIG_FILE=" + foreign,
		"RAFTLOOKUPD_OPTS=-verbose",
		"RAFTLOOKUP_SERVICE_HOST=10.0.0.1",
		"NSQD_TLS_CERT=a",
		"RAFTLOOKUPD_TLS_SERVICE_HOST=10.0.0.1",
		"RAFTLOOKUPD_TLS_PORT=tcp://10.0.0.1:4161",
		"RAFTLOOKUPD_ENV_AUTH_PATH=a",
	}
	for _, args := range [][]string{
		{"-config", foreign, "-auth-file=a", "start", "/etc/auth", "–verbose", "–http-address=:1"},
		{"-config", foreign, "-auth-file=a", file(t, "verbose = true")},
		{"-config", file(t, `auth_path = "b"`), "-auth-file=a"},
	} {
		if _, err := Parse(args, environ, io.Discard); err != nil {
			t.Errorf("%q: %v", args, err)
		}
	}
	if _, err := Parse([]string{"-config", foreign}, nil, io.Discard); err != nil {
		t.Error(err)
	}
}

// An unknown name stops the start only if its value asks for a protection that is off.
func TestNamesThatAskForNoProtectionOnlyWarn(t *testing.T) {
	for _, setting := range []string{
		"gossip_port=4163", "gossip_interface=eth0", "tls_enabled=false", "use_tls=false", "ssl=0", "auth=off",
		"require_tls=No", "cert_days=365", "tls_cert_days=365", "cert_name=lookup", "cert_dir=/etc/tls",
		"key_size=2048", "ca_file=/etc/ca.pem", "tls_port=443", "tls_ciphers=HIGH", "disable_tls=true",
		"tls_skip_verify=true", "auth_file_mode=0600", "allowed_origins=example.com", "allow_nsqds=0.0.0.0/0",
		"tls_requird=false", "connection_limit=5", "data_dir=/data", "data_pth=/data", "join_addresses=a",
		"config_file=/nonexistent", "cluster_ssl=off",
	} {
		name, value, _ := strings.Cut(setting, "=")
		variable := envPrefix + strings.ToUpper(name)
		for shown, input := range map[string]struct{ args, environ []string }{
			variable:         {environ: []string{variable + "=" + value}},
			name + " (line ": {args: []string{"-config", file(t, name+" = '"+value+"'")}},
			setting:          {args: []string{"-verbose", setting}},
		} {
			c, err := Parse(input.args, input.environ, io.Discard)
			if err != nil || !strings.Contains(strings.Join(c.Log.Warnings, "\n"), shown) {
				t.Errorf("%s: got %v and %q, want only a warning", shown, err, c.Log.Warnings)
			}
		}
	}
	for _, text := range []string{"use_tls = false", "[tls]\nenabled = false", "[raftlookupd]\nname = 'a'"} {
		if _, err := Parse([]string{"-config", file(t, text)}, nil, io.Discard); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestVariablesOfAWrapperScriptAreAccepted(t *testing.T) {
	args := []string{"-tls-cert=/etc/tls/cert.pem", "-tls-key=/etc/tls/key.pem", "-tls-required=false"}
	for _, variable := range []string{
		"CERT_FILE=/etc/tls/cert.pem",
		"KEY_FILE=/etc/tls/key.pem",
		"CERT_DIR=/etc/tls",
		"TLS_DIR=/etc/tls/",
		"REQUIRE_TLS=0",
		"TLS_ENABLED=true",
		"SSL_CERT=/etc/letsencrypt/cert.pem",
		"AUTH_PATH=",
	} {
		if _, err := Parse(args, []string{envPrefix + variable}, io.Discard); err != nil {
			t.Errorf("%s: %v", variable, err)
		}
	}
}

func TestHealthcheckTakesAnAddressAfterAnEmptyFlag(t *testing.T) {
	if h, err := ParseHealth([]string{"-token-file=", "lookup1:4161"}, nil); err != nil || !h.Given {
		t.Errorf("%+v, %v", h, err)
	}
}
