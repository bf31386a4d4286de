package osfile

import (
	"os"

	"golang.org/x/sys/windows"
)

// openShared opens a file that can be renamed and removed while it is open.
func openShared(name string, flag int) (*os.File, error) {
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	var access, creation, attributes uint32 = windows.GENERIC_READ, windows.OPEN_EXISTING, windows.FILE_ATTRIBUTE_NORMAL
	if flag&os.O_RDWR != 0 {
		access |= windows.GENERIC_WRITE
	} else {
		attributes |= windows.FILE_FLAG_BACKUP_SEMANTICS // allows directories
	}
	switch {
	case flag&os.O_EXCL != 0:
		creation = windows.CREATE_NEW
	case flag&os.O_CREATE != 0:
		creation = windows.OPEN_ALWAYS
	}
	const sharing = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	h, err := windows.CreateFile(path, access, sharing, nil, creation, attributes, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(h), name), nil
}
