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
	StorageFull = declare(Kind{"storage_full", Error, AllAccounts, true, "disk", "Storage full",
		"The operator must free or add space; `harepost status` with the admin token says how."})
	StorageLow = declare(Kind{"storage_low", Warning, OperatorOnly, true, "disk", "Storage nearly full",
		"Free or add disk space."})
	StorageFilling = declare(Kind{"storage_filling", Warning, OperatorOnly, true, "disk", "Disk will be full",
		"Limit the data's size with --max-data-bytes, or add disk space."})
	StorageAtLimit = declare(Kind{"storage_at_limit", Notice, OperatorOnly, true, "disk", "Data at its limit",
		"Nothing needs to be done. For a longer history, give the server a larger disk and a higher --max-data-bytes."})
	StorageStalled = declare(Kind{"storage_stalled", Error, AllAccounts, true, "disk", "Disk does not respond",
		"Check the disk, its mount and the kernel's log. The server resumes by itself when the disk responds."})
	StateDamaged = declare(Kind{"state_damaged", Error, OperatorOnly, true, "disk", "Damaged files",
		"Stop the server and check its data directory; its log names the files."})
	ClockLeapt = declare(Kind{"clock_leapt", Error, AllAccounts, true, "clock", "Clock has jumped",
		"If the clock is wrong, correct it within the hour."})
	ClockDoubted = declare(Kind{"clock_doubted", Notice, AllAccounts, true, "clock", "Was switched off",
		"If the clock is right, this ends by itself within an hour. If it is wrong, correct it before then."})
	Outage = declare(Kind{"outage", Error, AllAccounts, true, "outage", "Outage",
		"Repair the part that fails; the deliveries then resume without having used attempts."})
	TaskStalled = declare(Kind{"task_stalled", Error, OperatorOnly, true, "task", "Background task stalled",
		"Read the server's log about the task, and remove the cause; the task then resumes."})
	CheckFailed = declare(Kind{"check_failed", Error, AllAccounts, true, "server", "Check failed",
		"Read the server's log about the check; until it works, this list is incomplete."})
	InternalError = declare(Kind{"internal_error", Warning, OperatorOnly, true, "server", "Internal error",
		"This is a bug in Harepost: report it with the stack from the server's log. This warning ends ten minutes after the last such error."})
	KeysMissing = declare(Kind{"encryption_keys_missing", Error, OperatorOnly, true, "cluster", "Encryption keys missing",
		"Start the node with the key file that the other nodes have."})
	Copy = declare(Kind{"copy", Notice, Everyone, true, "copy", "Copy",
		"Read and search it. To let it deliver, the operator stops the original and activates the copy."})
	CopyHeld = declare(Kind{"copy_held", Error, Everyone, true, "copy", "Restored copy does not deliver",
		"If this server replaces the original, the operator makes sure that the original is stopped, and activates this one."})
	MemoryShort = declare(Kind{"memory_short", Warning, OperatorOnly, true, "server", "Short of memory",
		"Raise the memory limit or --memory-budget-bytes."})
	ScriptsUnconfined = declare(Kind{"scripts_unconfined", Warning, OperatorOnly, true, "server", "Scripts not confined",
		"Run the server on Linux for amd64 or arm64, in a container or unit that allows the calls seccomp, prctl and prlimit64; or start it with --script-processes 0."})
	EventsBlocked = declare(Kind{"events_blocked", Warning, OperatorOnly, true, "server", "Events blocked",
		"Start the server with another --events-url. Until then, operator events are only in its log."})
	ServerCertificate = declare(Kind{"server_certificate_expiring", Warning, OperatorOnly, true, "expiry", "Server certificate expires",
		"Renew the certificate, and reload the server."})
	ServerCertificateExpired = declare(Kind{"server_certificate_expired", Error, OperatorOnly, true, "expiry", "Server certificate expired",
		"Renew the certificate, and reload the server. Until then, new connections fail."})
	LeadershipGivenUp = declare(Kind{"leadership_given_up", Warning, OperatorOnly, true, "cluster", "Leadership given up",
		"Repair the node's way to the receivers before it leads again. This warning ends after an hour, or when the node restarts."})
	BootstrapFlagLeft = declare(Kind{"bootstrap_flag_left", Warning, OperatorOnly, true, "cluster", "Node could found a cluster",
		"Restart the node without --bootstrap-expect, and with the other nodes in --join."})
)

// The conditions of the whole server.
var (
	ServerBehind = declare(Kind{"server_behind", Warning, AllAccounts, false, "server", "Server falls behind",
		"The operator can give the server more capacity; `harepost status` with the admin token says how."})
	NodeUnreachable = declare(Kind{"node_unreachable", Error, OperatorOnly, false, "cluster", "Node unreachable",
		"Start the node, or replace it with a new one."})
	NodeLinkBroken = declare(Kind{"node_link_broken", Warning, OperatorOnly, false, "cluster", "Nodes cannot connect",
		"Let every node connect to the cluster port of every other: check the firewall, DNS and the first node's log."})
	TwoVoters = declare(Kind{"two_voters", Warning, OperatorOnly, false, "cluster", "Only two voters",
		"Add a third node."})
	NodeBehind = declare(Kind{"node_behind", Warning, OperatorOnly, false, "cluster", "Node behind",
		"If the node does not catch up, check its disk and its network."})
	NodeDiffers = declare(Kind{"node_differs", Warning, OperatorOnly, false, "cluster", "Nodes differ",
		"Give all nodes the same release and time zone rules, and restart them one at a time."})
	BackupOverdue = declare(Kind{"backup_overdue", Error, OperatorOnly, false, "backup", "Backup overdue",
		"Remove the cause, and back up now."})
	BackupFailing = declare(Kind{"backup_failing", Warning, OperatorOnly, false, "backup", "Backup failed",
		"Remove the cause, and back up now."})
	LogBehind = declare(Kind{"backup_log_behind", Error, OperatorOnly, false, "backup", "Continuous backup is behind",
		"Repair the backup target; until then, a lost disk costs the data since that time."})
	TargetUnusable = declare(Kind{"backup_target_unusable", Warning, OperatorOnly, true, "backup", "Backup target failing",
		"Give the node a --backup-to and credentials that work, before it has to make the backups."})
	RestoreNeeded = declare(Kind{"restore_needed", Error, OperatorOnly, false, "backup", "Empty server",
		"If this server has lost its disk, stop it and restore. If it is a new server, create its first account."})
	TwoServersActive = declare(Kind{"two_servers_active", Error, OperatorOnly, false, "backup", "Two servers deliver",
		"Stop the server that should not deliver; this error ends within two minutes. Delete its backup timeline once you need nothing that it has accepted. If both should deliver, give one another --backup-to."})
	BackupsVanished = declare(Kind{"backups_vanished", Warning, OperatorOnly, false, "backup", "Backups vanished",
		"Check whether a lifecycle rule or a script has deleted the file. If the target's disk is not mounted, new backups may fill the server's own disk: delete those backups, and mount the target again. This warning ends after 24 hours."})
	LineageSplit = declare(Kind{"backup_lineage_split", Warning, OperatorOnly, false, "backup", "Two servers, one history",
		"Find the other server, and stop it unless both should deliver. Delete the former backup timeline when no restore needs it."})
	LineageOutlived = declare(Kind{"backup_lineage_outlived", Warning, OperatorOnly, false, "backup", "Old backups stay",
		"Delete the backup timeline, unless a restore may still need it."})
	DeletedBackupsStay = declare(Kind{"backup_versions_stay", Notice, OperatorOnly, false, "backup", "Deleted backups stay",
		"Unless that is intended, add the lifecycle rule, or start the server with --backup-delete-versions."})
	BackupsLarge = declare(Kind{"backups_large", Notice, OperatorOnly, false, "backup", "Nightly backups are large",
		"Unless a script or an alert needs a full backup each night, start the server with --backup-schedule auto."})
	BackupsUnencrypted = declare(Kind{"backups_unencrypted", Notice, OperatorOnly, false, "backup", "Backups not encrypted",
		"Keep the target private, or start the server with --encryption-key-file."})
	BackupsBesideData = declare(Kind{"backups_beside_data", Notice, OperatorOnly, false, "backup", "Backups not kept apart",
		"Start the server with a --backup-to on another disk or in a bucket, unless you copy the backups elsewhere."})
	NoBackups = declare(Kind{"no_backups", Notice, OperatorOnly, false, "backup", "No backups",
		"Start the server with --backup-to, unless you take backups in another way."})
	EndpointsUnrestricted = declare(Kind{"endpoints_unrestricted", Notice, OperatorOnly, false, "endpoint", "Endpoints reach your network",
		"Approve the endpoints that need a private address, and then turn --restrict-endpoints on."})
	SourceFailing = declare(Kind{"source_failing", Error, Affected, false, "source", "Source unreadable",
		"Repair the connection or the source's URL; its requests wait there."})
	SourceLagging = declare(Kind{"source_lagging", Warning, Affected, false, "source", "Source lags",
		"Find out why its requests are not accepted, or not fast enough."})
	SourceRefused = declare(Kind{"source_refused", Warning, Affected, false, "source", "Requests refused",
		"Read the reasons; then correct and retry the requests, or purge them."})
	SourceLossy = declare(Kind{"source_lossy", Warning, Affected, false, "source", "Stream can lose messages",
		"Use a stream with file storage that refuses new messages when it is full, or accept the risk with allow_loss=true in the source's URL."})
	SourceDropped = declare(Kind{"source_dropped", Warning, Affected, false, "source", "Messages dropped unread",
		"Publish the missing messages again, and raise or remove the stream's limits."})
	SourceUnmatched = declare(Kind{"source_unmatched", Warning, Affected, false, "source", "Subject matches nothing",
		"Correct the publisher's subject, or delete the consumer and correct subject= in the source's URL."})
)

// DeadLetterNews is how long a dead letter causes a condition by itself. It is kept for longer.
const DeadLetterNews = 30 * 24 * time.Hour

// The conditions of an account's deliveries.
var (
	AccountSuspended = declare(Kind{"account_suspended", Notice, Account, false, "account", "Account suspended",
		"The operator can resume the account."})
	DestinationPaused = declare(Kind{"destination_paused", Notice, Customer, false, "destination", "Paused",
		"Its deliveries start when the destination is resumed."})
	DestinationFailing = declare(Kind{"destination_failing", Warning, Account, false, "destination", "Destination failing",
		"Repair the receiver. Pending deliveries are retried; dead letters need a replay."})
	DestinationBehind = declare(Kind{"destination_behind", Warning, Account, false, "destination", "Falling behind",
		"Raise its parallelism, if the receiver can handle more."})
	DestinationLimited = declare(Kind{"destination_limited", Notice, Account, false, "destination", "Behind at its limit",
		"Raise its parallelism, unless that limit is intended."})
	DestinationThrottled = declare(Kind{"destination_throttled", Notice, Account, false, "destination", "Throttled",
		"Deliveries speed up by themselves when the receiver takes more."})
	RetriesWaiting = declare(Kind{"retries_waiting", Notice, Account, false, "destination", "Backlog waits",
		"Retry them now, or let them wait for their planned retries."})
	DeliveriesOverdue = declare(Kind{"deliveries_overdue", Warning, Account, false, "destination", "Deliveries overdue",
		"Remove what they wait for, or make the receiver faster."})
	OrderBlocked = declare(Kind{"order_blocked", Warning, Account, false, "order", "Order blocked",
		"Repair the receiver and replay the failed delivery, or purge it to let the others go."})
	DeadLetters = declare(Kind{"dead_letters", Warning, Account, false, "dead_letters", "Dead letters",
		"Replay them once the receiver works, or purge them. Only those of the last 30 days are counted."})
	MessagesRefused = declare(Kind{"messages_refused", Warning, Account, false, "send", "Messages refused",
		"Correct the sender, and send again what was refused; the server's log names requests. This is a notice 15 minutes after the last refusal, and ends after 24 hours."})
	Overloaded = declare(Kind{"overloaded", Warning, Account, false, "send", "Server overloaded",
		"Let the sender retry after a 503, and make fewer requests at a time; or give the server more cores or a faster disk. This ends a minute after the last refusal."})
	QueuePaused = declare(Kind{"queue_paused", Notice, Account, false, "queue", "Queue paused",
		"Its deliveries start when the queue is resumed."})
	LimitNear = declare(Kind{"limit_near", Warning, Account, false, "queue", "Near a limit",
		"Delete those that are no longer needed, before sends with a new name are refused."})
	JobStalled = declare(Kind{"job_stalled", Warning, Account, false, "job", "Job stalled",
		"Remove the cause, and the job resumes by itself; or cancel it."})
	ScheduleLate = declare(Kind{"schedule_late", Warning, Account, false, "schedule", "Schedule late",
		"Remove what the run waits for."})
	ScheduleMissed = declare(Kind{"schedule_missed", Warning, Account, false, "schedule", "Run missed",
		"Run the schedule now, if the missed work is still needed."})
	ScheduleFailing = declare(Kind{"schedule_failing", Warning, Account, false, "schedule", "Schedule failing",
		"Read why its last run has failed, remove the cause, and then run the schedule."})
)

// The conditions of endpoints, inboxes and credentials.
var (
	EndpointFailing = declare(Kind{"endpoint_failing", Warning, Customer, false, "endpoint", "Failing",
		"Repair the receiver or correct the URL; waiting messages are retried."})
	ManyEndpointsFailing = declare(Kind{"many_endpoints_failing", Warning, Account, false, "endpoint", "Many endpoints failing",
		"Look for a cause that they share, such as the server's network or clock, or a changed payload."})
	EndpointBlocked = declare(Kind{"endpoint_blocked", Warning, Customer, false, "endpoint", "Blocked",
		"Replay the failed message, or skip it to let the others go."})
	EndpointDisabled = declare(Kind{"endpoint_disabled", Warning, Customer, false, "endpoint", "Disabled by the server",
		"Repair the receiver, enable the endpoint, and replay its messages."})
	EndpointFiltered = declare(Kind{"endpoint_filtered", Notice, Customer, false, "endpoint", "Filter drops all",
		"Try the filter on a message that should pass."})
	FilterNeverMatches = declare(Kind{"filter_never_matches", Warning, Customer, false, "endpoint", "Filter cannot match",
		"Correct the filter, and then replay the missing messages."})
	ConsumerBehind = declare(Kind{"consumer_behind", Warning, Customer, false, "endpoint", "Consumer behind",
		"Start the consumer again. If it is no longer needed, delete it, or its endpoint."})
	InboxRefusing = declare(Kind{"inbox_refusing", Warning, Account, false, "inbox", "Inbox refuses requests",
		"Remove the cause; a second secret needs a second inbox. This ends 24 hours after the last refusal, or when the inbox's requests are cleared."})
	InboxLost = declare(Kind{"inbox_lost", Warning, Account, false, "inbox", "Webhooks not received",
		"Remove the cause, and have the provider send them again. This ends 24 hours after the last refusal, or when the inbox's requests are cleared."})
	InboxNotForwarding = declare(Kind{"inbox_not_forwarding", Warning, Account, false, "inbox", "Inbox forwards nothing",
		"Enable or add an endpoint. It gets the stored messages only from `harepost endpoints replay-missing`."})
	InboxDuplicateDiffers = declare(Kind{"inbox_duplicate_differs", Warning, Account, false, "inbox", "Duplicates differ",
		"Give each hook at the provider its own inbox. This ends after 24 hours, or when the inbox's requests are cleared."})
	InboxResponseDropped = declare(Kind{"inbox_response_dropped", Notice, Account, false, "inbox", "Responses are dropped",
		"If your handler replies in its response, point these requests directly at it, or reply through the provider's API."})
	CertificateExpiring = declare(Kind{"certificate_expiring", Warning, Customer, false, "credential_certificate", "Certificate expires",
		"Replace the certificate."})
)
