package condition

import (
	"slices"
	"time"
)

// A Severity says how urgent a condition is.
type Severity string

// The severities. OK is only the verdict on an empty list.
const (
	Error   Severity = "error"   // the server's own trouble
	Warning Severity = "warning" // a receiver's or an account's, or something that will need attention
	Notice  Severity = "notice"  // a person's choice, or a customer's trouble as its company sees it
	OK      Severity = "ok"
)

var severities = []Severity{Error, Warning, Notice}

// An Audience says who may see a kind besides the operator.
type Audience uint8

// The audiences.
const (
	OperatorOnly Audience = iota
	AllAccounts           // every account, because it delays all of them
	Everyone              // every account and every portal
	Affected              // the subject's account, without the cause and the command, which are the operator's
	Account               // the subject's account
	Customer              // that account, and the portal of the subject's application
)

// A Kind is a class of conditions. Its name is released with it.
type Kind struct {
	Name     string
	Severity Severity
	Audience Audience
	Local    bool   // each node has its own; the others are the leader's
	Check    string // the name of its group in `harepost status --json`
	Title    string // a few words, for a badge or a count of subjects
	Advice   string // the next step, in a sentence
}

// Kinds lists all kinds, in the order of their declaration.
var Kinds []*Kind

func declare(k Kind) *Kind {
	Kinds = append(Kinds, &k)
	return &k
}

// Find returns the kind with a name, or nil.
func Find(name string) *Kind {
	if i := slices.IndexFunc(Kinds, func(k *Kind) bool { return k.Name == name }); i >= 0 {
		return Kinds[i]
	}
	return nil
}

// The conditions of a node.
var (
	// StorageFull is raised when the disk is full, or the data has reached `--max-data-bytes`. Sends are
	// refused, unless the node is a follower. See docs/sizing.md#when-the-disk-is-full.
	StorageFull = declare(Kind{"storage_full", Error, AllAccounts, true, "disk", "Storage full",
		"The operator must free or add space; `harepost status` with the admin token says how."})

	// StorageLow is raised when over 90% of the disk is used, or sends will be refused after another 5%. It is
	// also raised when a cluster's node lacks the space for a snapshot, or when the data is at
	// `--max-data-bytes` and more than old history is at stake. See docs/sizing.md#limit-the-datas-size.
	StorageLow = declare(Kind{"storage_low", Warning, OperatorOnly, true, "disk", "Storage nearly full",
		"Free or add disk space."})

	// StorageFilling is raised when the data will fill the disk within a week, at its present growth. Within
	// 90 days, this is a notice. See docs/sizing.md#the-forecast.
	StorageFilling = declare(Kind{"storage_filling", Warning, OperatorOnly, true, "disk", "Disk will be full",
		"Limit the data's size with --max-data-bytes, or add disk space."})

	// StorageAtLimit is raised when the data is at `--max-data-bytes`, so the oldest history is deleted early.
	StorageAtLimit = declare(Kind{"storage_at_limit", Notice, OperatorOnly, true, "disk", "Data at its limit",
		"Nothing needs to be done. For a longer history, give the server a larger disk and a higher --max-data-bytes."})

	// StorageStalled is raised when a write to the disk has not returned for 30 seconds. The node is not
	// ready, and a single server lists only the conditions of a node. See docs/monitor.md#health-checks.
	StorageStalled = declare(Kind{"storage_stalled", Error, AllAccounts, true, "disk", "Disk does not respond",
		"Check the disk, its mount and the kernel's log. The server resumes by itself when the disk responds."})

	// StateDamaged is raised when the server has found a damaged file while reading its data.
	// See docs/troubleshooting.md#damaged-data.
	StateDamaged = declare(Kind{"state_damaged", Error, OperatorOnly, true, "disk", "Damaged files",
		"Stop the server and check its data directory; its log names the files."})

	// ClockLeapt is raised when the node's clock has jumped, and the node does not trust the new time yet.
	// See docs/troubleshooting.md#a-wrong-clock.
	ClockLeapt = declare(Kind{"clock_leapt", Error, AllAccounts, true, "clock", "Clock has jumped",
		"If the clock is wrong, correct it within the hour."})

	// ClockDoubted is raised when the node seems to have been stopped for up to 31 days, but its clock may be
	// ahead instead. If the clock is right, do nothing. See docs/troubleshooting.md#a-wrong-clock.
	ClockDoubted = declare(Kind{"clock_doubted", Notice, AllAccounts, true, "clock", "Was switched off",
		"If the clock is right, this ends by itself within an hour. If it is wrong, correct it before then."})

	// Outage is raised when deliveries wait or fail because of a fault on the server's side, such as a failed
	// proxy or DNS resolver. See docs/destinations.md#an-outage-on-the-servers-side.
	Outage = declare(Kind{"outage", Error, AllAccounts, true, "outage", "Outage",
		"Repair the part that fails; the deliveries then resume without having used attempts."})

	// TaskStalled is raised when a background task has kept failing, or has hung, for at least a minute. The
	// log has the details.
	TaskStalled = declare(Kind{"task_stalled", Error, OperatorOnly, true, "task", "Background task stalled",
		"Read the server's log about the task, and remove the cause; the task then resumes."})

	// CheckFailed is raised when a part of the list of conditions cannot be computed, so the list is
	// incomplete. The log has the error.
	CheckFailed = declare(Kind{"check_failed", Error, AllAccounts, true, "server", "Check failed",
		"Read the server's log about the check; until it works, this list is incomplete."})

	// InternalError is raised when a bug in Harepost has interrupted some work in the last ten minutes. The
	// server keeps accepting and delivering. Report the bug with the `stack` from the log.
	//
	// The work is a request, an operator event, a scan or a statistic.
	InternalError = declare(Kind{"internal_error", Warning, OperatorOnly, true, "server", "Internal error",
		"This is a bug in Harepost: report it with the stack from the server's log. This warning ends ten minutes after the last such error."})

	// KeysMissing is raised when a follower's key file lacks a master key for the encrypted data. The node
	// exits if it is elected leader.
	KeysMissing = declare(Kind{"encryption_keys_missing", Error, OperatorOnly, true, "cluster", "Encryption keys missing",
		"Start the node with the key file that the other nodes have."})

	// Copy is raised when the server does not deliver because it was restored with `--copy`, or is still
	// checking whether another server with the same data is running.
	// See docs/backup.md#restore-a-copy-that-does-not-deliver.
	Copy = declare(Kind{"copy", Notice, Everyone, true, "copy", "Copy",
		"Read and search it. To let it deliver, the operator stops the original and activates the copy."})

	// CopyHeld is raised when the server does not deliver, to avoid duplicates. This happens to a restored
	// server, or to an original that a restored server has replaced.
	// See docs/backup.md#restore-from-scheduled-backups.
	CopyHeld = declare(Kind{"copy_held", Error, Everyone, true, "copy", "Restored copy does not deliver",
		"If this server replaces the original, the operator makes sure that the original is stopped, and activates this one."})

	// MemoryShort is raised when the server needs more memory than its memory budget allows.
	// See docs/sizing.md#the-memory-budget.
	MemoryShort = declare(Kind{"memory_short", Warning, OperatorOnly, true, "server", "Short of memory",
		"Raise the memory limit or --memory-budget-bytes."})

	// ScriptsUnconfined is raised when a process that runs scripts lacks its seccomp filter or its memory
	// limit. See docs/transformations.md#limits-of-a-script.
	ScriptsUnconfined = declare(Kind{"scripts_unconfined", Warning, OperatorOnly, true, "server", "Scripts not confined",
		"Run the server on Linux for amd64 or arm64, in a container or unit that allows the calls seccomp, prctl and prlimit64; or start it with --script-processes 0."})

	// EventsBlocked is raised when operator events cannot be sent, because `--events-url` has a link-local
	// address or one of the server's own addresses.
	EventsBlocked = declare(Kind{"events_blocked", Warning, OperatorOnly, true, "server", "Events blocked",
		"Start the server with another --events-url. Until then, operator events are only in its log."})

	// ServerCertificate is raised when the TLS certificate of the API or of the cluster expires in less than
	// 14 days.
	ServerCertificate = declare(Kind{"server_certificate_expiring", Warning, OperatorOnly, true, "expiry", "Server certificate expires",
		"Renew the certificate, and reload the server."})

	// ServerCertificateExpired is raised when the TLS certificate of the API or of the cluster has expired, so
	// new connections fail.
	ServerCertificateExpired = declare(Kind{"server_certificate_expired", Error, OperatorOnly, true, "expiry", "Server certificate expired",
		"Renew the certificate, and reload the server. Until then, new connections fail."})

	// LeadershipGivenUp is raised when the node has given up the leadership within the last hour, because of
	// an outage on its side. See docs/destinations.md#an-outage-on-the-servers-side.
	LeadershipGivenUp = declare(Kind{"leadership_given_up", Warning, OperatorOnly, true, "cluster", "Leadership given up",
		"Repair the node's way to the receivers before it leads again. This warning ends after an hour, or when the node restarts."})

	// BootstrapFlagLeft is raised when a node of a cluster of several still has `--bootstrap-expect 1`. With
	// an empty disk it would found a second cluster. See docs/cluster.md#a-node-lost-its-disk.
	BootstrapFlagLeft = declare(Kind{"bootstrap_flag_left", Warning, OperatorOnly, true, "cluster", "Node could found a cluster",
		"Restart the node without --bootstrap-expect, and with the other nodes in --join."})
)

// The conditions of the whole server.
var (
	// ServerBehind is raised when the server runs as many concurrent attempts as it may, and the backlog of
	// working receivers has kept growing for 90 seconds. The warning names the cause: `--max-in-flight`, the
	// limit of open files, or the CPUs. See docs/sizing.md#high-volume.
	ServerBehind = declare(Kind{"server_behind", Warning, AllAccounts, false, "server", "Server falls behind",
		"The operator can give the server more capacity; `harepost status` with the admin token says how."})

	// NodeUnreachable is raised when a node does not respond to the leader.
	NodeUnreachable = declare(Kind{"node_unreachable", Error, OperatorOnly, false, "cluster", "Node unreachable",
		"Start the node, or replace it with a new one."})

	// NodeLinkBroken is raised when two nodes respond to the leader, but one cannot connect to the other. The
	// cluster may stop when the leader fails.
	NodeLinkBroken = declare(Kind{"node_link_broken", Warning, OperatorOnly, false, "cluster", "Nodes cannot connect",
		"Let every node connect to the cluster port of every other: check the firewall, DNS and the first node's log."})

	// TwoVoters is raised when the cluster has two voters, so it stops when either fails.
	TwoVoters = declare(Kind{"two_voters", Warning, OperatorOnly, false, "cluster", "Only two voters",
		"Add a third node."})

	// NodeBehind is raised when a node is more than 10,000 log entries behind the leader.
	NodeBehind = declare(Kind{"node_behind", Warning, OperatorOnly, false, "cluster", "Node behind",
		"If the node does not catch up, check its disk and its network."})

	// NodeDiffers is raised when a node runs another release than the leader, or has other settings or older
	// time zone rules. See docs/cluster.md#go-to-real-machines.
	NodeDiffers = declare(Kind{"node_differs", Warning, OperatorOnly, false, "cluster", "Nodes differ",
		"Give all nodes the same release and time zone rules, and restart them one at a time."})

	// BackupOverdue is raised when a scheduled backup is more than two hours late, and has failed or makes no
	// progress.
	BackupOverdue = declare(Kind{"backup_overdue", Error, OperatorOnly, false, "backup", "Backup overdue",
		"Remove the cause, and back up now."})

	// BackupFailing is raised when the last backup has failed, or old backups cannot be deleted.
	BackupFailing = declare(Kind{"backup_failing", Warning, OperatorOnly, false, "backup", "Backup failed",
		"Remove the cause, and back up now."})

	// LogBehind is raised when continuous backup is a minute behind, or has a gap and waits for the next full
	// backup. It is also raised if the leader has no `--backup-to` although another node has.
	// See docs/backup.md#continuous-backup.
	LogBehind = declare(Kind{"backup_log_behind", Error, OperatorOnly, false, "backup", "Continuous backup is behind",
		"Repair the backup target; until then, a lost disk costs the data since that time."})

	// TargetUnusable is raised when a follower cannot use its `--backup-to`, or the leader cannot write or
	// delete its heartbeats there. See docs/backup.md#what-a-provider-bills.
	TargetUnusable = declare(Kind{"backup_target_unusable", Warning, OperatorOnly, true, "backup", "Backup target failing",
		"Give the node a --backup-to and credentials that work, before it has to make the backups."})

	// RestoreNeeded is raised when the server is empty, but its `--backup-to` has backups of other data. The
	// server may have lost its disk.
	RestoreNeeded = declare(Kind{"restore_needed", Error, OperatorOnly, false, "backup", "Empty server",
		"If this server has lost its disk, stop it and restore. If it is a new server, create its first account."})

	// TwoServersActive is raised when another server with a copy of this data is delivering too, and writes to
	// the same `--backup-to`.
	TwoServersActive = declare(Kind{"two_servers_active", Error, OperatorOnly, false, "backup", "Two servers deliver",
		"Stop the server that should not deliver; this error ends within two minutes. Delete its backup timeline once you need nothing that it has accepted. If both should deliver, give one another --backup-to."})

	// BackupsVanished is raised when the newest full backup, or a part of the continuous backup after it, has
	// disappeared from `--backup-to` in the last 24 hours.
	BackupsVanished = declare(Kind{"backups_vanished", Warning, OperatorOnly, false, "backup", "Backups vanished",
		"Check whether a lifecycle rule or a script has deleted the file. If the target's disk is not mounted, new backups may fill the server's own disk: delete those backups, and mount the target again. This warning ends after 24 hours."})

	// LineageSplit is raised when the server has found a second server writing to its backup timeline in the
	// last 24 hours, and has begun a new timeline. See docs/backup.md#backup-timelines.
	LineageSplit = declare(Kind{"backup_lineage_split", Warning, OperatorOnly, false, "backup", "Two servers, one history",
		"Find the other server, and stop it unless both should deliver. Delete the former backup timeline when no restore needs it."})

	// LineageOutlived is raised when another backup timeline of this data has only backups that are too old
	// for the retention settings. Harepost never deletes them by itself. See docs/backup.md#backup-timelines.
	LineageOutlived = declare(Kind{"backup_lineage_outlived", Warning, OperatorOnly, false, "backup", "Old backups stay",
		"Delete the backup timeline, unless a restore may still need it."})

	// DeletedBackupsStay is raised when the bucket keeps old versions of the backups that Harepost deletes.
	// See docs/backup.md#versions-and-object-lock.
	DeletedBackupsStay = declare(Kind{"backup_versions_stay", Notice, OperatorOnly, false, "backup", "Deleted backups stay",
		"Unless that is intended, add the lifecycle rule, or start the server with --backup-delete-versions."})

	// BackupsLarge is raised when the nightly backups have reached 10 GiB, so `--backup-schedule auto` would
	// save transfer and space. See docs/backup.md#skip-full-backups-with-auto.
	BackupsLarge = declare(Kind{"backups_large", Notice, OperatorOnly, false, "backup", "Nightly backups are large",
		"Unless a script or an alert needs a full backup each night, start the server with --backup-schedule auto."})

	// BackupsUnencrypted is raised when the server has `--backup-to` but no `--encryption-key-file`, so its
	// backups are not encrypted.
	BackupsUnencrypted = declare(Kind{"backups_unencrypted", Notice, OperatorOnly, false, "backup", "Backups not encrypted",
		"Keep the target private, or start the server with --encryption-key-file."})

	// BackupsBesideData is raised when the server has started with a `--backup-to` on the same file system as
	// the data, or in memory.
	BackupsBesideData = declare(Kind{"backups_beside_data", Notice, OperatorOnly, false, "backup", "Backups not kept apart",
		"Start the server with a --backup-to on another disk or in a bucket, unless you copy the backups elsewhere."})

	// NoBackups is raised when the server has an account, but no `--backup-to`.
	NoBackups = declare(Kind{"no_backups", Notice, OperatorOnly, false, "backup", "No backups",
		"Start the server with --backup-to, unless you take backups in another way."})

	// EndpointsUnrestricted is raised when applications have endpoints, `--egress-allow` has a range that
	// `--portal-egress-allow` lacks, and `--restrict-endpoints` is off. `harepost status --kind` lists the
	// endpoints that need an approval, also if that flag is on.
	// See docs/svix-api.md#if-all-endpoints-are-your-own.
	EndpointsUnrestricted = declare(Kind{"endpoints_unrestricted", Notice, OperatorOnly, false, "endpoint", "Endpoints reach your network",
		"Approve the endpoints that need a private address, and then turn --restrict-endpoints on."})

	// SourceFailing is raised when a source, which is an outbox table or a stream, cannot be read.
	SourceFailing = declare(Kind{"source_failing", Error, Affected, false, "source", "Source unreadable",
		"Repair the connection or the source's URL; its requests wait there."})

	// SourceLagging is raised when a request has waited in a source for over a minute.
	SourceLagging = declare(Kind{"source_lagging", Warning, Affected, false, "source", "Source lags",
		"Find out why its requests are not accepted, or not fast enough."})

	// SourceRefused is raised when a source has requests that Harepost has refused.
	// See docs/sources.md#refused-requests.
	SourceRefused = declare(Kind{"source_refused", Warning, Affected, false, "source", "Requests refused",
		"Read the reasons; then correct and retry the requests, or purge them."})

	// SourceLossy is raised when a source's stream can lose unread messages, and the source's URL lacks
	// `allow_loss=true`. See docs/sources.md#durability.
	SourceLossy = declare(Kind{"source_lossy", Warning, Affected, false, "source", "Stream can lose messages",
		"Use a stream with file storage that refuses new messages when it is full, or accept the risk with allow_loss=true in the source's URL."})

	// SourceDropped is raised when Harepost has found in the last 24 hours that a source's stream has dropped
	// unread messages, or may have.
	SourceDropped = declare(Kind{"source_dropped", Warning, Affected, false, "source", "Messages dropped unread",
		"Publish the missing messages again, and raise or remove the stream's limits."})

	// SourceUnmatched is raised when a source's `subject` has never matched a message, and the stream has
	// messages that no consumer reads.
	SourceUnmatched = declare(Kind{"source_unmatched", Warning, Affected, false, "source", "Subject matches nothing",
		"Correct the publisher's subject, or delete the consumer and correct subject= in the source's URL."})
)

// DeadLetterNews is how long a dead letter causes a condition by itself. It is kept for longer.
const DeadLetterNews = 30 * 24 * time.Hour

// The conditions of an account's deliveries.
var (
	// AccountSuspended is raised when the operator has suspended the account.
	AccountSuspended = declare(Kind{"account_suspended", Notice, Account, false, "account", "Account suspended",
		"The operator can resume the account."})

	// DestinationPaused is raised when a destination, a URL or an endpoint is paused. In a large backlog, a
	// URL's count can be incomplete.
	DestinationPaused = declare(Kind{"destination_paused", Notice, Customer, false, "destination", "Paused",
		"Its deliveries start when the destination is resumed."})

	// DestinationFailing is raised when a destination, or one of its URLs, keeps failing.
	// See docs/conditions.md#failing-receivers.
	//
	// Two failures at least a minute apart must have no success between them. If the receiver asks for a pause
	// of up to 15 minutes with Retry-After, the attempt after that pause decides. A longer pause is reported
	// after a minute. A URL that only responds with 429 is reported later, and not while the whole host is
	// throttled.
	//
	// A receiver of sends is also failing if a third of its attempts, and at least 30, time out or get 504
	// within a minute. The advice is then [TimeoutAdvice].
	DestinationFailing = declare(Kind{"destination_failing", Warning, Account, false, "destination", "Destination failing",
		"Repair the receiver. Pending deliveries are retried; dead letters need a replay."})

	// DestinationBehind is raised when deliveries for a destination arrive faster than the default limit on
	// concurrent attempts lets Harepost send them. See docs/destinations.md#when-a-destination-falls-behind.
	DestinationBehind = declare(Kind{"destination_behind", Warning, Account, false, "destination", "Falling behind",
		"Raise its parallelism, if the receiver can handle more."})

	// DestinationLimited is raised when deliveries for a destination arrive faster than its configured
	// `parallelism` lets Harepost send them.
	DestinationLimited = declare(Kind{"destination_limited", Notice, Account, false, "destination", "Behind at its limit",
		"Raise its parallelism, unless that limit is intended."})

	// DestinationThrottled is raised when automatic throttling or a circuit breaker has delayed a delivery for
	// over a minute. See docs/destinations.md#automatic-throttling.
	DestinationThrottled = declare(Kind{"destination_throttled", Notice, Account, false, "destination", "Throttled",
		"Deliveries speed up by themselves when the receiver takes more."})

	// RetriesWaiting is raised when a receiver accepts deliveries, but others that have failed there wait for
	// retries that are over a minute away. Customers' receivers do not count. The deliveries can be retried
	// now. See docs/dead-letters.md#run-it-now.
	RetriesWaiting = declare(Kind{"retries_waiting", Notice, Account, false, "destination", "Backlog waits",
		"Retry them now, or let them wait for their planned retries."})

	// DeliveriesOverdue is raised when a destination or an endpoint has late deliveries and is not recovering,
	// or keeps failing one send. `count` is the number of late deliveries, estimated above 32.
	// See docs/conditions.md#late-deliveries.
	//
	// The late deliveries either keep failing and outnumber what the receiver's random failures explain, or
	// have not started while the backlog grows or does not move. A first attempt that is still within its
	// timeout is not late. The warning is not raised while another warning, such as destination_failing,
	// explains the delay.
	//
	// A single send raises it with its sixth failure, if its receiver accepts others. A send that times out or
	// is redirected is retried less often, and raises it after a minute or two. A send with an ordering key
	// raises [OrderBlocked] instead.
	DeliveriesOverdue = declare(Kind{"deliveries_overdue", Warning, Account, false, "destination", "Deliveries overdue",
		"Remove what they wait for, or make the receiver faster."})

	// OrderBlocked is raised when a send that has failed, or keeps failing, blocks the later sends with the
	// same ordering key. See docs/sending.md#in-order.
	//
	// A send keeps failing as described at [DeliveriesOverdue], or after five failures over a minute or more.
	// A key behind which no send waits is reported for 30 days, and only about a thousand such keys of an
	// account are checked.
	OrderBlocked = declare(Kind{"order_blocked", Warning, Account, false, "order", "Order blocked",
		"Repair the receiver and replay the failed delivery, or purge it to let the others go."})

	// DeadLetters is raised when the account has dead letters from the last 30 days. Older dead letters are
	// kept, but not counted. Those of customers' messages are a separate condition. See docs/dead-letters.md.
	DeadLetters = declare(Kind{"dead_letters", Warning, Account, false, "dead_letters", "Dead letters",
		"Replay them once the receiver works, or purge them. Only those of the last 30 days are counted."})

	// MessagesRefused is raised when the API has refused sends or messages of the account in the last 24
	// hours. Occasional refusals are only a notice. See docs/conditions.md#refused-sends.
	//
	// Five or more refusals, each within 15 minutes of the one before, are a warning until 15 minutes pass
	// without one. A request to /v2 that has succeeded without some of its messages is a warning for 24 hours,
	// because the sender sees no error. In a cluster, a body that a follower has refused for its size or
	// encoding counts only in the metric harepost_sends_refused_total.
	MessagesRefused = declare(Kind{"messages_refused", Warning, Account, false, "send", "Messages refused",
		"Correct the sender, and send again what was refused; the server's log names requests. A warning becomes a notice 15 minutes after the last refusal, and the notice ends after 24 hours."})

	// Overloaded is raised when the API has refused sends or messages of the account for overload in the last
	// minute. Until such refusals have lasted for a minute, this is a notice. See docs/sizing.md#overload.
	Overloaded = declare(Kind{"overloaded", Warning, Account, false, "send", "Server overloaded",
		"Let the sender retry after a 503, and make fewer requests at a time; or give the server more cores or a faster disk. This ends a minute after the last refusal."})

	// QueuePaused is raised when a queue is paused.
	QueuePaused = declare(Kind{"queue_paused", Notice, Account, false, "queue", "Queue paused",
		"Its deliveries start when the queue is resumed."})

	// LimitNear is raised when the account has 800 of its 1,000 queues. Sends create queues, and Harepost
	// never deletes them by itself.
	LimitNear = declare(Kind{"limit_near", Warning, Account, false, "queue", "Near a limit",
		"Delete those that are no longer needed, before sends with a new name are refused."})

	// JobStalled is raised when a bulk job or an erasure has kept failing for a minute, or has hung for ten
	// minutes.
	JobStalled = declare(Kind{"job_stalled", Warning, Account, false, "job", "Job stalled",
		"Remove the cause, and the job resumes by itself; or cancel it."})

	// ScheduleLate is raised when the run of a schedule is a minute late.
	// See docs/schedules.md#late-and-missed-runs.
	ScheduleLate = declare(Kind{"schedule_late", Warning, Account, false, "schedule", "Schedule late",
		"Remove what the run waits for."})

	// ScheduleMissed is raised when a schedule has missed a run in the last 24 hours, and `harepost schedules
	// run` has not made up for it. See docs/schedules.md#late-and-missed-runs.
	ScheduleMissed = declare(Kind{"schedule_missed", Warning, Account, false, "schedule", "Run missed",
		"Run the schedule now, if the missed work is still needed."})

	// ScheduleFailing is raised when a schedule has, since its last delivered run, one run that has failed
	// permanently or for five minutes, or three that are due and still undelivered. A run does not count while
	// its first attempt is running.
	ScheduleFailing = declare(Kind{"schedule_failing", Warning, Account, false, "schedule", "Schedule failing",
		"Read why its last run has failed, remove the cause, and then run the schedule."})
)

// The conditions of endpoints, inboxes and credentials.
var (
	// EndpointFailing is raised when an endpoint keeps failing.
	// See docs/monitor.md#when-an-endpoint-counts-as-failing.
	EndpointFailing = declare(Kind{"endpoint_failing", Warning, Customer, false, "endpoint", "Failing",
		"Repair the receiver or correct the URL; waiting messages are retried."})

	// ManyEndpointsFailing is raised when at least 20 of an account's endpoints are failing, and they are over
	// a fifth of those in use in the last 24 hours. An endpoint with late messages counts too, so after a
	// repair the warning lasts until they are retried. See docs/alerts.md#harepostmanyendpointsfailing.
	ManyEndpointsFailing = declare(Kind{"many_endpoints_failing", Warning, Account, false, "endpoint", "Many endpoints failing",
		"Look for a cause that they share, such as the server's network or clock, or a changed payload."})

	// EndpointBlocked is raised when a failed message blocks the later messages of an ordered endpoint.
	// See docs/fan-out.md#ordered-endpoints.
	EndpointBlocked = declare(Kind{"endpoint_blocked", Warning, Customer, false, "endpoint", "Blocked",
		"Replay the failed message, or skip it to let the others go."})

	// EndpointDisabled is raised when the server has disabled an endpoint in the last 24 hours.
	EndpointDisabled = declare(Kind{"endpoint_disabled", Warning, Customer, false, "endpoint", "Disabled by the server",
		"Repair the receiver, enable the endpoint, and replay its messages."})

	// EndpointFiltered is raised when an endpoint's filter has dropped messages and passed none in the last 24
	// hours.
	EndpointFiltered = declare(Kind{"endpoint_filtered", Notice, Customer, false, "endpoint", "Filter drops all",
		"Try the filter on a message that should pass."})

	// FilterNeverMatches is raised when an enabled endpoint has a filter that no message can pass.
	// See docs/transformations.md#filters.
	FilterNeverMatches = declare(Kind{"filter_never_matches", Warning, Customer, false, "endpoint", "Filter cannot match",
		"Correct the filter, and then replay the missing messages."})

	// ConsumerBehind is raised when a polling endpoint has unread messages that retention will soon delete.
	// After a loss, the condition lasts until 24 hours after a poll has reported it.
	// See docs/troubleshooting.md#a-consumer-gets-no-messages.
	ConsumerBehind = declare(Kind{"consumer_behind", Warning, Customer, false, "endpoint", "Consumer behind",
		"Start the consumer again. If it is no longer needed, delete it, or its endpoint."})

	// InboxRefusing is raised when an inbox has refused at least three requests in the last 24 hours.
	// See docs/troubleshooting.md#an-inbox-refuses-requests.
	//
	// Once the inbox accepts a later request, some refusals stop counting: those caused by a temporary problem
	// of the server, those from before the inbox was last changed, and the wrong signatures that Discord sends
	// as a test.
	InboxRefusing = declare(Kind{"inbox_refusing", Warning, Account, false, "inbox", "Inbox refuses requests",
		"Remove the cause; a second secret needs a second inbox. This ends 24 hours after the last refusal, or when the inbox's requests are cleared."})

	// InboxLost is raised when an inbox has refused a request in the last 24 hours that its provider may not
	// send again. Either the request is too large, or the provider does not retry.
	// See docs/troubleshooting.md#an-inbox-refuses-requests.
	//
	// The request's headers decide whether it came from the provider.
	InboxLost = declare(Kind{"inbox_lost", Warning, Account, false, "inbox", "Webhooks not received",
		"Remove the cause, and have the provider send them again. This ends 24 hours after the last refusal, or when the inbox's requests are cleared."})

	// InboxNotForwarding is raised when all endpoints of an inbox are disabled, or an inbox without an
	// endpoint has received a request in the last 24 hours.
	InboxNotForwarding = declare(Kind{"inbox_not_forwarding", Warning, Account, false, "inbox", "Inbox forwards nothing",
		"Enable or add an endpoint. It gets the stored messages only from `harepost endpoints replay-missing`."})

	// InboxDuplicateDiffers is raised when an inbox has dropped a request as a duplicate in the last 24 hours,
	// although its query differed from the original's. Give each of the provider's webhooks its own inbox.
	InboxDuplicateDiffers = declare(Kind{"inbox_duplicate_differs", Warning, Account, false, "inbox", "Duplicates differ",
		"Give each hook at the provider its own inbox. This ends after 24 hours, or when the inbox's requests are cleared."})

	// InboxResponseDropped is raised when an inbox has accepted a request in the last 24 hours whose provider
	// acts on the response. The provider does not get the handler's response.
	// See docs/receiving.md#what-your-handler-gets.
	InboxResponseDropped = declare(Kind{"inbox_response_dropped", Notice, Account, false, "inbox", "Responses are dropped",
		"If your handler replies in its response, point these requests directly at it, or reply through the provider's API."})

	// CertificateExpiring is raised when a client certificate that Harepost presents to receivers expires in
	// less than 30 days. See docs/verifying-signatures.md#client-certificates-and-cas.
	CertificateExpiring = declare(Kind{"certificate_expiring", Warning, Customer, false, "credential_certificate", "Certificate expires",
		"Replace the certificate."})
)
