package contract

import (
	"os"
	"path/filepath"
)

// someTopics reads every filtered listing as a client that may read only some topics.
func someTopics(c client) {
	authFile := filepath.Join(c.TempDir(), "auth.toml")
	c.Must(os.WriteFile(authFile, []byte("[[entry]]\nname = 'anonymous'\nmay = ['read']\ntopics = ['ci-*']\n"), 0o600))
	r := c.AddCluster("r", 1, "-auth-file="+authFile, "-cluster-tls=off")[0]
	c.Must(r.Start())
	c.Await("the replica is ready", r.Ready)
	for _, path := range []string{
		"/topics", "/nodes", "/publishers", "/metrics/topics", "/sd/nsqd", "/cluster/status", "/cluster/history",
		"/cluster/nsqds", "/cluster/channels", "/cluster/missing-channels", "/cluster/overview", "/queues",
		"/metrics/queues",
	} {
		c.expect(r, "GET "+path, "200")
	}
}
