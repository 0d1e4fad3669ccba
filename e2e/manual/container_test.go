package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// dockerHost runs scripts with the real Docker, in a directory of its own. In a script, $image is built
// from the repository's Dockerfile.
type dockerHost struct {
	t          *testing.T
	dir, image string
}

func newDockerHost(t *testing.T, name string) *dockerHost {
	t.Helper()
	harness.SkipForNsqlookupd(t)
	if testing.Short() {
		t.Skip("builds images")
	}
	t.Parallel()
	d := &dockerHost{t: t, dir: t.TempDir(), image: fmt.Sprintf("raftlookupd-%s-%d", name, os.Getpid())}
	if _, err := d.try("docker info; docker compose version"); err != nil {
		t.Skipf("no Docker with Compose: %v", err)
	}
	root, err := filepath.Abs(repoRoot)
	must(t, err)
	t.Cleanup(func() { d.try("docker rmi $image $image-nsq") })
	d.run(fmt.Sprintf(`mkdir -p ours/bin/linux ours/deploy
		cp %[1]s/{Dockerfile,.dockerignore,LICENSE} ours; cp -r %[1]s/deploy/{empty,image} ours/deploy
		cp %[2]s %[3]s ours/bin/linux; touch ours/bin/linux/THIRD-PARTY-LICENSES.txt
		docker build -q -t $image ours`, root, harness.Programs.Raftlookupd, harness.Programs.Lookupctl))
	return d
}

func (d *dockerHost) try(script string) (string, error) {
	const withOldCompose = `docker() {
		if [ $1 = compose ] && ! command docker compose version &>/dev/null; then docker-compose "${@:2}"
		else command docker "$@"; fi
	}
	`
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout) // It also runs in clean-ups.
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", withOldCompose+script)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = d.dir, &stderr
	cmd.Env = append(os.Environ(), "image="+d.image, "COMPOSE_PROJECT_NAME="+d.image)
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s\nstdout:\n%s\nstderr:\n%s", err, script, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (d *dockerHost) run(script string) string {
	d.t.Helper()
	out, err := d.try(script)
	must(d.t, err)
	return out
}

func (d *dockerHost) eventually(script string) {
	d.t.Helper()
	await(d.t, func() error {
		_, err := d.try(script)
		return err
	})
}

// TestImageRunsAsNsqlookupd starts the image as Compose does, which keeps the entrypoint, and as
// Kubernetes does, which replaces it.
func TestImageRunsAsNsqlookupd(t *testing.T) {
	d := newDockerHost(t, "command")
	t.Cleanup(func() { d.try("docker rm -fv $image") })
	for _, command := range []string{
		"$image /nsqlookupd",
		"--entrypoint /nsqlookupd $image",
		"--entrypoint nsqlookupd $image",
		"--entrypoint /bin/nsqlookupd $image",
		"--entrypoint /usr/local/bin/nsqlookupd $image",
	} {
		d.run("docker run -d --name $image --network none --read-only " + command + " --http-address=127.0.0.1:5161")
		d.eventually("docker exec $image /raftlookupd healthcheck -http-address 127.0.0.1:5161 /ping")
		if log := d.run("docker logs $image 2>&1"); strings.Contains(log, "ignored") {
			t.Errorf("%s:\n%s", command, log)
		}
		d.run("docker cp $image:/data/replica.json .; docker rm -fv $image")
	}

	const onFolder = "docker run --rm --name $image --network none -v $PWD/folder:/data "
	if out, err := d.try("mkdir folder; " + onFolder + "$image 2>&1"); err == nil ||
		!strings.Contains(out, "user ID 65532") {
		t.Errorf("a folder of another user: %v\n%s", err, out)
	}
	if os.Geteuid() == 0 {
		d.run("chown 65532:65532 folder; " + onFolder + "-d $image")
		d.eventually("docker exec $image /raftlookupd healthcheck")
	}
}

func TestMigratingAComposeFile(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	t.Run("plain", func(t *testing.T) { migrateComposeFile(t, "compose", "") })
	// A second container of this service would resolve the service's name to itself.
	t.Run("hostname", func(t *testing.T) { migrateComposeFile(t, "hostname", "    hostname: nsqlookupd\n") })
}

// migrateComposeFile follows the recipe there and back. The service nsqlookupd has the extra lines.
func migrateComposeFile(t *testing.T, name, extra string) {
	d := newDockerHost(t, name)
	// $image-nsq stands in for nsqio/nsq.
	d.run(fmt.Sprintf("mkdir -p nsq/bin; cp %s/{nsqd,nsqlookupd,nsq_to_file} nsq/bin; "+
		"docker build -q -t $image-nsq -f - nsq <<'END'\n%sEND",
		harness.Programs.Dir, harness.ReadFile(t, repoRoot+"/deploy/nsq/Dockerfile")))
	published := regexp.MustCompile(`ghcr\.io/\S+`)
	file := blocksAt(t, "docs/migrating.md#in-a-compose-file", "yaml")[0]
	file = replace(t, file, "image: nsqio/nsq", "image: "+d.image+"-nsq", "  nsqlookupd:\n", "  nsqlookupd:\n"+extra)
	file = regexp.MustCompile(`"\d+:`).ReplaceAllString(file, `"127.0.0.1::`) // Use free ports on loopback.
	useImage := func(image string) {
		text := published.ReplaceAllString(file, image)
		if image != d.image {
			text = replace(t, text, "    volumes: [lookupd:/data]\n", "")
		}
		must(t, os.WriteFile(filepath.Join(d.dir, "docker-compose.yml"), []byte(text), 0o644))
	}
	useImage(d.image + "-nsq")
	t.Cleanup(func() { d.try("docker rm -f $image-{archive,audit}; docker compose down -v -t 1") })
	d.run("docker compose up -d")
	nsqd := d.run("docker compose port nsqd 4151")
	publish := func(topic string, first int) {
		d.eventually(fmt.Sprintf("seq %d %d | curl -fsS --data-binary @- %s/mpub?topic=%s",
			first, first+99, nsqd, topic))
	}
	d.eventually(`at=$(docker compose port nsqlookupd 4161)
		curl -fsS -X POST "$at/channel/create?topic="{ahead,back}"&channel="{archive,audit}`)
	publish("orders", 1)

	recipe := published.ReplaceAllString(step(t, "docs/migrating.md#in-a-compose-file"), d.image)
	// swap runs the recipe until it succeeds and then once more, and publishes to a declared topic.
	swap := func(topic string) {
		d.eventually(recipe)
		const container = "docker compose ps -q nsqlookupd"
		before := d.run(container)
		if d.run(recipe); d.run(container) != before {
			t.Error("the second run has replaced the container")
		}
		d.eventually(`curl -fsS -X POST "` + nsqd + `/topic/create?topic=wake$RANDOM"
			curl -fsS $(docker compose port nsqlookupd 4161)/lookup?topic=orders | grep nsqd`)
		publish(topic, 1)
	}
	useImage(d.image)
	// The first attempt ends after the old container is gone, so only its export has the channels.
	if _, err := d.try(replace(t, recipe, "sleep 3", "exit 1")); err == nil {
		t.Fatal("the recipe was not interrupted")
	}
	swap("ahead")
	publish("orders", 101)
	d.eventually("docker inspect -f '{{.State.Health.Status}}' $(docker compose ps -q nsqlookupd) | grep -x healthy")
	d.run("docker compose exec -T nsqlookupd /raftlookupd healthcheck /ping")

	useImage(d.image + "-nsq")
	swap("back")
	d.run("docker inspect -f '{{.Config.Image}}' $(docker compose ps -q nsqlookupd) | grep -x $image-nsq")

	// The first consumer has finished before the second starts, which only a declared channel survives.
	for _, c := range []struct {
		channel, topics string
		count           int
	}{{"archive", "-topic ahead -topic back -topic orders", 400}, {"audit", "-topic ahead -topic back", 200}} {
		d.run(fmt.Sprintf("mkdir %[1]s; docker run -d --name $image-%[1]s --network ${image}_default "+
			"--user $UID -v $PWD/%[1]s:/out $image-nsq /nsq_to_file %[2]s -channel %[1]s -output-dir /out "+
			"-sync-interval 200ms -lookupd-http-address nsqlookupd:4161", c.channel, c.topics))
		d.eventually(fmt.Sprintf("test $(cat %s/* | wc -l) = %d", c.channel, c.count))
	}
}
