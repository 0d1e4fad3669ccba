package platform

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"not Linux": {nil, math.MaxInt64},
		"a container, version 2": {map[string]string{
			"proc/self/cgroup":         "0::/\n",
			"sys/fs/cgroup/memory.max": "134217728\n",
		}, 128 << 20},
		"a unit below a slice with less": {map[string]string{
			"proc/self/cgroup":                           "0::/a.slice/b.service\n",
			"sys/fs/cgroup/a.slice/memory.max":           "1000\n",
			"sys/fs/cgroup/a.slice/b.service/memory.max": "2000\n",
		}, 1000},
		"no limit, version 2": {map[string]string{
			"proc/self/cgroup":           "0::/a\n",
			"sys/fs/cgroup/a/memory.max": "max\n",
		}, math.MaxInt64},
		"a container, version 1": {
			map[string]string{"proc/self/cgroup": "5:cpu,cpuacct:/docker/1f\n4:memory:/docker/1f\n0::/docker/1f\n",
				"sys/fs/cgroup/memory/memory.limit_in_bytes": "134217728\n"}, 128 << 20},
		"no limit, version 1": {map[string]string{
			"proc/self/cgroup":                           "4:memory:/\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, math.MaxInt64},
		"a machine without a cgroup limit": {map[string]string{
			"proc/meminfo": "MemTotal:        1048576 kB\nMemFree:            1024 kB\n",
		}, 1 << 30},
		"a cgroup limit above the machine's memory": {map[string]string{
			"proc/meminfo":             "MemTotal: 1 kB\n",
			"proc/self/cgroup":         "0::/\n",
			"sys/fs/cgroup/memory.max": "2048\n",
		}, 1024},
		"a container in the host's namespace": {map[string]string{
			"proc/self/cgroup":         "0::/../../x\n",
			"sys/fs/cgroup/memory.max": "5\n",
		}, 5},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := memoryLimit(root, -1); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestGOMEMLIMITOverridesAllButAHardLimit(t *testing.T) {
	machine := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 204800 kB\n")}}
	container := fstest.MapFS{
		"proc/meminfo":             {Data: []byte("MemTotal: 1048576 kB\n")},
		"proc/self/cgroup":         {Data: []byte("0::/\n")},
		"sys/fs/cgroup/memory.max": {Data: []byte("209715200\n")},
	}
	for heapTarget, want := range map[int64][2]int64{
		85 << 20:      {100 << 20, 200 << 20},
		850 << 20:     {1000 << 20, 200 << 20},
		math.MaxInt64: {math.MaxInt64, 200 << 20}, // off
		0:             {minHeapTarget * 100 / HeapPercent, 200 << 20},
	} {
		if got := [2]int64{memoryLimit(machine, heapTarget), memoryLimit(container, heapTarget)}; got != want {
			t.Errorf("with %d: %d, want %d", heapTarget, got, want)
		}
	}
}
