package check

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/yaml"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
)

// secured is the command line of a replica in one of the variants of deploy/secure.
type secured struct{ args, env []string }

// variants returns the command lines of all variants in a copy of the deploy directory, and any
// errors in their files.
func variants(dir string, stops time.Duration) (map[string]secured, error) {
	all := map[string]secured{}
	var errs [3]error
	all["systemd"], errs[0] = securedUnit(dir)
	all["Kubernetes"], errs[1] = securedPod(dir, stops)
	all["compose"], errs[2] = securedContainer(dir)
	return all, errors.Join(errs[:]...)
}

// securedUnit returns the command line of the unit with its drop-in.
func securedUnit(dir string) (s secured, err error) {
	u, unitErr := readUnit(dir + "/systemd/raftlookupd.service")
	if unitErr != nil {
		return s, unitErr
	}
	text, err := os.ReadFile(dir + "/secure/systemd.conf")
	for line := range strings.Lines(string(text)) {
		if setting, is := strings.CutPrefix(strings.TrimSpace(line), "Environment="); is {
			s.env = append(s.env, setting)
		}
	}
	s.args = u.args()
	return s, err
}

// securedPod checks the output of kustomize, and returns the command line of the first pod.
func securedPod(dir string, stops time.Duration) (s secured, err error) {
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), dir+"/secure")
	if err != nil {
		return s, err
	}
	text, err := built.AsYaml()
	var m manifests
	if err := errors.Join(err, m.addAll("kustomize build", text)); err != nil {
		return s, err
	}
	s.args, s.env = m.commandLine(0)
	return s, m.check(stops)
}

// checkCertificates checks that the certificate that cert-manager issues for the replicas covers
// the names that clients use.
func checkCertificates(m manifests, pod corev1.PodSpec) (err error) {
	i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Secret != nil })
	if i < 0 {
		return errors.New("the pod has no secret")
	}
	secret := pod.Volumes[i].Secret.SecretName
	for _, c := range m.certs {
		if c.Spec.IsCA && c.Spec.PrivateKey.RotationPolicy != "Never" {
			return errors.New("a renewal of the CA would replace its key")
		}
		if c.Spec.SecretName != secret {
			continue
		}
		made := &x509.Certificate{DNSNames: c.Spec.DNSNames}
		for _, s := range m.services {
			host := s.Name + ".nsq.svc"
			if s.Name == m.set.Spec.ServiceName {
				host = m.set.Name + "-2." + host
			}
			err = errors.Join(err, made.VerifyHostname(host))
		}
		return err
	}
	return fmt.Errorf("no Certificate makes the secret %s", secret)
}

// securedContainer returns the command line of the first replica as compose merges it from both files.
func securedContainer(dir string) (s secured, err error) {
	for _, file := range []string{dir + "/../docker-compose.yml", dir + "/secure/docker-compose.yml"} {
		var compose struct {
			Services map[string]struct {
				Command     []string
				Environment map[string]any
			}
		}
		text, readErr := os.ReadFile(file)
		err = errors.Join(err, readErr, yaml.Unmarshal(text, &compose))
		r1 := compose.Services["r1"]
		s.args = append(s.args, r1.Command...)
		for name, value := range r1.Environment {
			s.env = append(s.env, fmt.Sprint(name, "=", value))
		}
	}
	return s, err
}

// checkSecure returns an error for each variant without TLS, an auth file or limits, and for each that is less strict
// than the others.
func checkSecure(dir string, stops time.Duration) error {
	all, err := variants(dir, stops)
	if err != nil {
		return err
	}
	var first config.Security
	for name, v := range all {
		program, parseErr := parsed(v.args, v.env)
		if parseErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, parseErr))
			continue
		}
		s := program.Security
		err = errors.Join(err,
			unless(s.Cert != "" && s.CA != "" && s.Required == "true" && path.Base(s.AuthFile) == "auth.toml" &&
				s.ExemptNsqd == "auto" && s.MaxConnections*s.MaxTopics > 0,
				"%s: want TLS except for nsqd, the auth file and limits, not %+v", name, s))
		s.Cert, s.Key, s.CA, s.AuthFile = "", "", "", ""
		if first.Required == "" {
			first = s
		}
		err = errors.Join(err, unless(fmt.Sprint(s) == fmt.Sprint(first),
			"%s has other limits than another variant: %+v and %+v", name, s, first))
	}
	return err
}

func TestSecuredVariants(t *testing.T) {
	stops := stopLimit(t)
	if err := checkSecure(deploy, stops); err != nil {
		t.Error(err)
	}
	for _, f := range []struct{ file, old, new, want string }{
		{"secure/systemd.conf", "RAFTLOOKUPD_TLS_CERT=", "RAFTLOOKUPD_TLS_CERTS=", "RAFTLOOKUPD_TLS_CERTS"},
		{"secure/systemd.conf", "MAX_TOPICS=10000", "MAX_TOPICS=1000", "other limits"},
		{"secure/docker-compose.yml", `RAFTLOOKUPD_TLS_REQUIRED: "true"`, `RAFTLOOKUPD_TLS_REQUIRED: "false"`,
			"compose: want TLS"},
		{"secure/kubernetes.yaml", "EXEMPT_NSQD, value: auto", `EXEMPT_NSQD, value: "false"`, "Kubernetes: want TLS"},
		// With true, a replica whose operator has overridden the file with -tls-required=all would not start.
		{"secure/systemd.conf", "EXEMPT_NSQD=auto", "EXEMPT_NSQD=true", "want TLS"},
		{"secure/kubernetes.yaml", "mountPath: /certs", "mountPath: /other", "/certs/tls.crt is in no volume"},
		{"secure/kubernetes.yaml", "secretName: raftlookupd-tls\n          defaultMode",
			"secretName: other\n          defaultMode", "no Certificate makes the secret other"},
		{"secure/kubernetes.yaml", `"*.raftlookupd-peers`, `"*.raftlookupd`, "raftlookupd-2.raftlookupd-peers.nsq.svc"},
		{"secure/kubernetes.yaml", "dnsNames:", "dnsName:", "dnsName"},
	} {
		dir := filepath.Join(t.TempDir(), "deploy")
		compose, err := os.ReadFile(root + "/docker-compose.yml")
		for _, part := range []string{"systemd", "kubernetes", "secure"} {
			err = errors.Join(err, os.CopyFS(filepath.Join(dir, part), os.DirFS(filepath.Join(deploy, part))))
		}
		text, readErr := os.ReadFile(filepath.Join(dir, f.file))
		if err := errors.Join(err, readErr, unless(strings.Contains(string(text), f.old), "%s lacks %s", f.file, f.old),
			os.WriteFile(filepath.Join(dir, "../docker-compose.yml"), compose, 0o600),
			os.WriteFile(filepath.Join(dir, f.file), []byte(strings.Replace(string(text), f.old, f.new, 1)),
				0o600)); err != nil {
			t.Fatal(err)
		}
		if err := checkSecure(dir, stops); err == nil || !strings.Contains(err.Error(), f.want) {
			t.Errorf("%s with %q: %v; want %q", f.file, f.new, err, f.want)
		}
	}
}

func TestComposeUnderstandsTheSecuredFile(t *testing.T) {
	compose := []string{"docker", "compose"}
	if exec.Command("docker", "compose", "version").Run() != nil {
		needs(t, "docker-compose")
		compose = []string{"docker-compose"}
	}
	args := append(compose, "-f", "docker-compose.yml", "-f", "deploy/secure/docker-compose.yml", "config", "-q")
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("docker-compose config: %v\n%s", err, out)
	}
}

// TestSecuredVariantsStart runs each variant's command line with generated certificates. Anyone may
// read, but a change requires an operator's certificate.
func TestSecuredVariantsStart(t *testing.T) {
	t.Parallel()
	all, err := variants(deploy, stopLimit(t))
	if err != nil {
		t.Fatal(err)
	}
	const nsqdFetch = "/channels?topic=t" // Only this is not redirected to HTTPS.
	files, trusted, operator := credentials(t)
	for name, v := range all {
		args := slices.DeleteFunc(slices.Clone(v.args), func(arg string) bool {
			return strings.HasPrefix(arg, "-join=") || strings.HasPrefix(arg, "-bootstrap-expect=")
		})
		r := start(t, raftlookupd, args, slices.Concat(v.env, files))
		r.awaitResponse(t, "/readyz") // The probes use plain HTTP.
		for _, c := range []struct {
			certificates []tls.Certificate
			method, path string
			want         int
		}{
			{nil, http.MethodGet, "/topics", http.StatusOK},
			{nil, http.MethodGet, nsqdFetch, http.StatusOK},
			{nil, http.MethodPost, "/topic/create?topic=t", http.StatusUnauthorized},
			{[]tls.Certificate{operator}, http.MethodPost, "/topic/create?topic=t", http.StatusOK},
		} {
			client := &http.Client{
				Transport: &http.Transport{
					TLSClientConfig:   &tls.Config{RootCAs: trusted, Certificates: c.certificates},
					DisableKeepAlives: true,
				},
			}
			request, err := http.NewRequest(c.method, "http://"+r.http+c.path, nil)
			if err != nil {
				t.Fatal(err)
			}
			resp, err := client.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			if _ = resp.Body.Close(); resp.StatusCode != c.want || (resp.TLS == nil) != (c.path == nsqdFetch) {
				t.Errorf("%s: %s is answered %s (TLS: %t), want %d", name, c.path, resp.Status, resp.TLS != nil, c.want)
			}
		}
		r.stops(t)
	}
}

// credentials returns settings that point to generated certificates and auth.toml, along with the
// CA and an operator's certificate.
func credentials(t *testing.T) (files []string, trusted *x509.CertPool, operator tls.Certificate) {
	t.Helper()
	rules, rulesErr := os.ReadFile(deploy + "/secure/auth.toml")
	ca, authority, err := certs.NewAuthority("ca", time.Now())
	if err := errors.Join(rulesErr, err); err != nil {
		t.Fatal(err)
	}
	server, serverErr := ca.Issue(certs.Leaf{
		Name:  "r1",
		Hosts: []string{"127.0.0.1", certs.RoleOf("raftlookupd")},
	}, time.Now())
	admin, adminErr := ca.Issue(certs.Leaf{Name: "admin"}, time.Now())
	operator, err = tls.X509KeyPair(admin.Cert, admin.Key)
	if err := errors.Join(serverErr, adminErr, err); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for setting, text := range map[string][]byte{
		"TLS_CERT":         server.Cert,
		"TLS_KEY":          server.Key,
		"TLS_ROOT_CA_FILE": authority.Cert,
		"AUTH_FILE":        rules,
		"CLUSTER_TLS_CERT": server.Cert,
		"CLUSTER_TLS_KEY":  server.Key,
		"CLUSTER_TLS_CA":   authority.Cert,
	} {
		file := filepath.Join(dir, setting)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, "RAFTLOOKUPD_"+setting+"="+file)
	}
	trusted = x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority.Cert)
	return files, trusted, operator
}
