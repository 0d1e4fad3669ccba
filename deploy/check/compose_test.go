package check

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"sigs.k8s.io/yaml"
)

const composeFile = root + "/docker-compose.yml"

// compose loads and merges compose files, as `docker compose` does.
func compose(t *testing.T, files ...string) *types.Project {
	t.Helper()
	options, err := cli.NewProjectOptions(append([]string{composeFile}, files...), cli.WithName("check"),
		cli.WithWorkingDirectory(root),
		cli.WithProfiles([]string{"*"}))
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return project
}

// TestComposeFiles checks that every documented combination of the files is valid, that the paths
// they mount exist, and that they open no port to other machines.
func TestComposeFiles(t *testing.T) {
	for _, files := range [][]string{nil, {deploy + "/secure/docker-compose.yml"},
		{root + "/examples/monitoring/docker-compose.yml"}} {
		for _, service := range compose(t, files...).Services {
			for _, v := range service.Volumes {
				if _, err := os.Stat(v.Source); v.Type == types.VolumeTypeBind && err != nil {
					t.Errorf("%v, %s: %v", files, service.Name, err)
				}
			}
			for _, port := range service.Ports {
				if port.HostIP != "127.0.0.1" {
					t.Errorf("%v, %s: port %s is published on %q", files, service.Name, port.Published, port.HostIP)
				}
			}
		}
	}
}

// An nsqd saves its queues to its data path when it stops, so that path must outlive the container.
func TestComposeNsqdHasAVolume(t *testing.T) {
	nsqd := compose(t).Services["nsqd"]
	if !slices.ContainsFunc(nsqd.Volumes, func(v types.ServiceVolumeConfig) bool {
		return v.Type == types.VolumeTypeVolume && v.Source != "" &&
			slices.Contains(nsqd.Command, "-data-path="+v.Target)
	}) {
		t.Errorf("the data path of %q is not a named volume: %v", nsqd.Command, nsqd.Volumes)
	}
}

// TestComposeMonitoring checks that the targets in the Prometheus configuration match the compose
// services.
func TestComposeMonitoring(t *testing.T) {
	var names []string
	for _, service := range compose(t, root+"/examples/monitoring/docker-compose.yml").Services {
		names = append(names, service.Name)
		if network := service.Networks["nsq"]; network != nil {
			names = append(names, network.Aliases...)
		}
	}
	var config struct {
		Jobs []struct {
			Every  string                       `json:"scrape_interval"`
			Static []struct{ Targets []string } `json:"static_configs"`
			HTTP   []struct{ URL string }       `json:"http_sd_configs"`
			Labels []struct {
				Label       string `json:"target_label"`
				Replacement string
			} `json:"relabel_configs"`
		} `json:"scrape_configs"`
	}
	text, err := os.ReadFile(deploy + "/monitoring/prometheus.yaml")
	if err := errors.Join(err, yaml.Unmarshal(text, &config)); err != nil {
		t.Fatal(err)
	}
	if every := config.Jobs[0].Every; every != "15s" {
		t.Errorf("the replicas' scrape_interval is %q, but the dashboard's rates assume 15s", every)
	}
	var addresses []string
	for _, job := range config.Jobs {
		for _, s := range job.Static {
			addresses = append(addresses, s.Targets...)
		}
		for _, s := range job.HTTP {
			addresses = append(addresses, strings.TrimPrefix(s.URL, "http://"))
		}
		for _, l := range job.Labels {
			if l.Label == "__address__" {
				addresses = append(addresses, l.Replacement)
			}
		}
	}
	for _, address := range addresses {
		if host, _, _ := strings.Cut(address, ":"); !slices.Contains(names, host) {
			t.Errorf("no container is called %s", host)
		}
	}
	if len(addresses) < 6 {
		t.Errorf("the configuration names only %q", addresses)
	}
}
