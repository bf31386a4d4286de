package memory

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// A Cgroup reads the memory limit of this process. The zero value has no limit.
type Cgroup struct {
	root  fs.FS
	files []string // that may have a limit; systemd creates them when it first sets one
}

// FindCgroup locates the process's cgroup and its visible ancestors in root, the whole file system.
// A system without /proc or cgroups has none.
func FindCgroup(root fs.FS) Cgroup {
	c := Cgroup{root: root}
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup")
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	own, isV1 := memoryCgroup(string(memberships))
	if own == "" {
		return c
	}
	for line := range strings.Lines(string(mounts)) {
		// 36 27 0:32 ROOT MOUNT-POINT OPTIONS [TAG...] - TYPE SOURCE OPTIONS
		before, after, _ := strings.Cut(strings.TrimSpace(line), " - ")
		mount, system := strings.Split(before, " "), strings.Split(after, " ")
		if len(mount) < 5 || len(system) < 3 {
			continue
		}
		isV1Mount := system[0] == "cgroup" && listsMemory(system[2])
		isV2Mount := system[0] == "cgroup2"
		if isV1 && isV1Mount || !isV1 && isV2Mount {
			c.addMount(unescape.Replace(mount[3]), unescape.Replace(mount[4]), own, isV1)
		}
	}
	return c
}

// unescape decodes a path of mountinfo. The names of systemd's units often have a backslash.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func listsMemory(controllers string) bool {
	return slices.Contains(strings.Split(controllers, ","), "memory")
}

// memoryCgroup returns the path of the cgroup with the memory controller. Where both versions are
// mounted, version 1 has it.
func memoryCgroup(memberships string) (own string, isV1 bool) {
	for line := range strings.Lines(memberships) {
		switch f := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3); {
		case len(f) < 3:
		case listsMemory(f[1]):
			return f[2], true
		case f[0] == "0":
			own = f[2]
		}
	}
	return own, false
}

// addMount adds the files of own and its ancestors, if the mount of the cgroup top shows it.
func (c *Cgroup) addMount(top, mountPoint, own string, isV1 bool) {
	below, ok := strings.CutPrefix(own+"/", strings.TrimSuffix(top, "/")+"/")
	if !ok || strings.HasPrefix(below, "../") {
		return
	}
	add := func(dir, name string) {
		c.files = append(c.files, strings.TrimPrefix(path.Join(mountPoint, dir, name), "/"))
	}
	if isV1 {
		add(below, v1Stat)
	}
	for dir := path.Clean("/" + below); ; dir = path.Dir(dir) {
		if isV1 {
			add(dir, "memory.limit_in_bytes")
		} else {
			add(dir, "memory.max")
			add(dir, "memory.high") // above it the kernel stalls the process
		}
		if dir == "/" {
			return
		}
	}
}

// v1Stat also has the limits of ancestors that a container cannot see, such as a task's on ECS.
const v1Stat = "memory.stat"

// unlimited is below what version 1 shows for no limit, which depends on the page size.
const unlimited = 1 << 60

// Limit returns the smallest limit and the file that has it, or 0 if there is none.
func (c Cgroup) Limit() (bytes int64, file string, _ error) {
	for _, name := range c.files {
		content, err := fs.ReadFile(c.root, name)
		if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM) {
			return 0, "", err // a missing or forbidden file means no limit, but these pass
		}
		text := string(content)
		if path.Base(name) == v1Stat {
			_, text, _ = strings.Cut(text, "hierarchical_memory_limit ")
		}
		text, _, _ = strings.Cut(text, "\n")
		n, err := strconv.ParseInt(text, 10, 64)
		isLimit := err == nil && n > 0 && n < unlimited
		if isLimit && (bytes == 0 || n < bytes) {
			bytes, file = n, "/"+name
		}
	}
	return bytes, file, nil
}
