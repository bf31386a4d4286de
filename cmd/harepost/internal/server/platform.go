package server

import "log/slog"

// warnOfPlatform logs a warning on a system where acknowledged sends may not survive a
// power cut. Linux syncs with fdatasync, macOS with F_FULLFSYNC, and Windows with FlushFileBuffers.
// Windows has no call that syncs a directory. Under Wine, backups cannot remove their temporary directory.
func warnOfPlatform(log *slog.Logger, system string) {
	if system == "windows" {
		log.Warn("durability is untested on Windows: a power cut may lose accepted sends; run production servers on Linux")
	}
}
