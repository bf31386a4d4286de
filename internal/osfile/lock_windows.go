package osfile

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// lockDir locks d and takes ownership of it. Windows cannot lock directories, so the lock
// is a kernel object that is named after the directory's file id.
func lockDir(d *os.File) (release func() error, err error) {
	defer d.Close()
	var info windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(windows.Handle(d.Fd()), &info); err != nil {
		return nil, err
	}
	name, err := windows.UTF16PtrFromString(fmt.Sprintf(`Global\harepost-%x-%x-%x`, info.VolumeSerialNumber, info.FileIndexHigh, info.FileIndexLow))
	if err != nil {
		return nil, err
	}
	h, err := windows.CreateMutex(nil, false, name)
	switch err {
	case nil:
		return func() error { return windows.CloseHandle(h) }, nil
	case windows.ERROR_ALREADY_EXISTS:
		return nil, errors.Join(syscall.EAGAIN, windows.CloseHandle(h))
	case windows.ERROR_ACCESS_DENIED: // another user's process has it
		return nil, syscall.EAGAIN
	}
	return nil, err
}

// Claim protects a file from [RemoveUnclaimed] until it is closed. Windows does that for
// every file that package os has opened.
func Claim(*os.File) bool { return true }

// RemoveUnclaimed removes a file unless a process has claimed it.
func RemoveUnclaimed(name string) error { return os.Remove(name) }

// Release closes a claimed file, and calls finish to rename or remove it.
// Windows allows neither before the file is closed.
func Release(f *os.File, finish func(name string) error) error {
	return errors.Join(f.Close(), finish(f.Name()))
}
