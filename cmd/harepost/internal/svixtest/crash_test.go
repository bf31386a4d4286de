package svixtest

import (
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/internal/harness/harnesstest"
)

func TestKillDuringFanOutLosesNothing(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {encryptionFlag(t)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startProcess(t, filepath.Join(t.TempDir(), "data"), append(flags, retries("200ms,200ms,200ms"))...)
			org := defaultOrg(t, s.Address)
			l := newLoad(org)
			for round := range 3 {
				l.receivers[1].respond(200, 200, 500, 200)
				l.interrupt(s.Kill)
				run(t, "check", s.DataDir)
				must(t, s.Start(bounded(t)))
				if round == 1 { // the last recovery then needs both the stored state and the log
					must(t, s.Stop(bounded(t)))
					must(t, s.Start(bounded(t)))
				}
			}
			l.check()
			org.settle()
			must(t, s.Stop(bounded(t)))
			run(t, "check", s.DataDir)
		})
	}
}

func TestEncryptedBackupRestoresApplicationsAndHistory(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	key, backup := encryptionFlag(t), filepath.Join(t.TempDir(), "backup.tar")
	s := startProcess(t, filepath.Join(t.TempDir(), "data"), key, sampleRetries)
	org := defaultOrg(t, s.Address)
	stored := writeSample(org, "stored")
	must(t, s.Stop(bounded(t)))
	must(t, s.Start(bounded(t)))
	recent, confidential := writeSample(org, "recent"), storeConfidential(org)

	// The backup finds this message delivered to one endpoint and in flight to the other.
	app, _, slow := subscribe(org, hang, 200)
	fast := newReceiver(t, 200)
	app.newEndpoint(fast.url)
	msg := app.send("a")
	msg.awaitAttempts(1)
	slow.await(1)
	run(t, "backup", "--url", s.URL(), "--admin-token", adminToken, backup)
	late := org.newApp()
	s.Kill()

	restored := newServer(t, key, sampleRetries)
	run(t, "check", backup)
	run(t, "restore", backup, restored.dir)
	run(t, "check", restored.dir)
	for what, value := range confidential {
		equal(t, "the "+what+" is readable in the backup", onDisk(t, backup, value), false)
	}
	restored.start()
	restored.resume(stored, recent)
	late.via(restored.address).get("").notFound()
	fast.got(msg)
	slow.got(msg, msg)
	equal(t, "body", slow.await(2).body, payload)
}
