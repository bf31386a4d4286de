package memory

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
)

const (
	rootMount = "22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n"
	v2Mount   = "30 24 0:26 / /sys/fs/cgroup ro,nosuid shared:4 master:2 - cgroup2 cgroup rw,nsdelegate,memory_recursiveprot\n"
	v1Mounts  = "31 30 0:27 ROOT /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n" +
		"32 30 0:28 ROOT /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n" +
		"33 30 0:29 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
	v1None = "9223372036854771712"
)

// machine returns a file system with a process's cgroups and mounts, and files below /sys/fs/cgroup.
func machine(memberships, mounts string, files map[string]string) fstest.MapFS {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(memberships + "\n")}, "proc/self/mountinfo": {Data: []byte(rootMount + mounts)}}
	for name, content := range files {
		root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(content + "\n")}
	}
	return root
}

func TestCgroupLimitIsTheSmallestThatBindsTheProcess(t *testing.T) {
	type files = map[string]string
	v1 := func(root string) string { return strings.ReplaceAll(v1Mounts, "ROOT", root) }
	const unit, pod = "system.slice/harepost.service", "kubepods.slice/kubepods-pod1.slice"
	for _, c := range []struct {
		name, memberships, mounts string
		files                     files
		want                      string // the file, which has 1000
	}{
		{"a container's own namespace", "0::/", v2Mount, files{"memory.max": "1000", "memory.high": "max"}, "memory.max"},
		{"a container without a limit", "0::/", v2Mount, files{"memory.max": "max", "memory.high": "max"}, ""},
		{"a pod's limit, in the host's namespace", "0::/" + pod + "/cri-containerd-a.scope", v2Mount,
			files{"kubepods.slice/memory.max": "9000", pod + "/memory.max": "1000", pod + "/cri-containerd-a.scope/memory.max": "max", pod + "/other.scope/memory.max": "5"},
			pod + "/memory.max"},
		{"MemoryHigh", "0::/" + unit, v2Mount, files{unit + "/memory.max": "2000", unit + "/memory.high": "1000"}, unit + "/memory.high"},
		{"a slice, and a unit without the controller", "0::/" + unit, v2Mount, files{"system.slice/memory.max": "1000"}, "system.slice/memory.max"},
		{"a name with colons", "0::/system.slice/pod.slice:cri-containerd:a", v2Mount,
			files{"system.slice/pod.slice:cri-containerd:a/memory.max": "1000"}, "system.slice/pod.slice:cri-containerd:a/memory.max"},
		{"a process outside the namespace", "0::/../other", v2Mount, files{"memory.max": "5", "other/memory.max": "5"}, ""},
		{"Docker with version 1", "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n0::/docker/a", v1("/docker/a"),
			files{"memory/memory.limit_in_bytes": "1000"}, "memory/memory.limit_in_bytes"},
		{"a hidden ancestor", "4:memory:/ecs/task/a", v1("/ecs/task/a"),
			files{"memory/memory.limit_in_bytes": v1None, "memory/memory.stat": "cache 5\nhierarchical_memory_limit 1000\nhierarchical_memsw_limit 7"}, "memory/memory.stat"},
		{"a unit with both versions", "0::/" + unit + "\n4:memory:/" + unit, v1("/"),
			files{"memory/memory.limit_in_bytes": v1None, "memory/" + unit + "/memory.limit_in_bytes": "1000"}, "memory/" + unit + "/memory.limit_in_bytes"},
		{"an escaped name", `4:memory:/machine.slice/a\x2db.scope`, v1(`/machine.slice/a\134x2db.scope`),
			files{"memory/memory.limit_in_bytes": "1000"}, "memory/memory.limit_in_bytes"},
		{"another container's mount", "4:memory:/docker/ab", v1("/docker/a"), files{"memory/memory.limit_in_bytes": "5"}, ""},
		{"no limit with pages of 64 KiB", "4:memory:/", v1("/"), files{"memory/memory.limit_in_bytes": "9223372036854710272", "memory/memory.stat": "cache 5"}, ""},
		{"no mount", "0::/", "", files{"memory.max": "5"}, ""},
		{"garbage", "0:\n::\n0::/", " - \n1 2 - cgroup2\n" + v2Mount, files{"memory.max": "", "memory.high": "-1"}, ""},
	} {
		bytes, file, err := FindCgroup(machine(c.memberships, c.mounts, c.files)).Limit()
		if err != nil || strings.TrimPrefix(file, "/sys/fs/cgroup/") != c.want || (bytes == 1000) != (c.want != "") {
			t.Errorf("%s: %d in %q, %v; want the limit of %q", c.name, bytes, file, err, c.want)
		}
	}
	if bytes, _, err := FindCgroup(fstest.MapFS{}).Limit(); bytes != 0 || err != nil {
		t.Errorf("without /proc: %d, %v", bytes, err)
	}
}

// An exhaustedFS cannot open files while its error is set.
type exhaustedFS struct {
	files fs.FS
	err   error
}

func (e *exhaustedFS) Open(name string) (fs.File, error) {
	if e.err != nil {
		return nil, e.err
	}
	return e.files.Open(name)
}

func TestBudgetFollowsALimitThatChanges(t *testing.T) {
	keepSoftLimit(t)
	files := machine("0::/unit", v2Mount, nil)
	root := &exhaustedFS{files: files}
	b := NewBudget(Options{Cgroup: FindCgroup(root)})
	for _, step := range []struct {
		limit string
		err   error
		want  int64
	}{{"2000000000", nil, 1_800_000_000}, {"1000000000", nil, 900_000_000}, {"max", syscall.EMFILE, 900_000_000}, {"max", nil, none}} {
		files["sys/fs/cgroup/unit/memory.max"], root.err = &fstest.MapFile{Data: []byte(step.limit + "\n")}, step.err
		if b.Refresh(); softLimit() != step.want {
			t.Errorf("%+v: Go's limit is %d", step, softLimit())
		}
	}
}
