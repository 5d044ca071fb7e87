// The events that the broker logs at the level `info` and above. The logger accepts no other name, and test/docs rejects
// a name that nothing logs. Names are part of the public interface. Each comment describes the events below it, and
// becomes their row in docs/reference/log-events.md.

export type LogEvent =
  // Stages in the life cycle of the process. `parent-gone` means that the broker is stopping because the process that
  // started it has exited.
  | 'broker-started'
  | 'broker-stopped'
  | 'stopping'
  | 'stopped-before-ready'
  | 'parent-gone'
  | 'http-open'
  // A setting is unknown, conflicts with the cluster's configuration, or has an invalid value, or the node has [too
  // little memory](docs/reference/limits.md#smallest-supported-size). The line says which.
  | 'settings'
  | 'setting-left-out'
  // Startup is waiting for other nodes. Check their addresses in `why`.
  | 'start-waits'
  | 'registration-waits'
  // The broker asks Apache Kafka's controller to remove the registration of its stopped process, instead of waiting for
  // that session to end.
  | 'previous-registration-dropped'
  // A node with an empty directory cannot learn the cluster id from an Apache Kafka controller. Set `moldau.cluster.id`
  // to the `cluster.id` in another node's `meta.properties`.
  | 'cluster-id-unknown'
  // An Apache Kafka node is denied the metadata, because the cluster uses a moldau-only feature, which `why`
  // identifies. See [Migration and mirroring](docs/reference/migration-and-mirroring.md#rolling-back-to-kafka).
  | 'kafka-node-refused'
  // The port of `/livez`, `/readyz` and `/metrics`, or that of the schema registry, could not be opened. Choose another
  // port.
  | 'no-http'
  // A topic that validates schemas has rejected a batch, or could not check it. `reason` identifies the record and the
  // error. At most one line in 10 s for a topic.
  | 'records-refused'
  // The thread that decodes the payloads of validated topics hit a bug, is stuck, or has run out of memory. Producers
  // retry their batches.
  | 'schema-check-failed'
  // A record in the schema registry's topic [was
  // ignored](docs/reference/schema-registry.md#migrating-from-another-registry). After 1,000 lines, a single line
  // reports the number of remaining records in `further`.
  | 'schema-record-skipped'
  // The leader of a tiered partition cannot upload segments or delete objects, or has recovered. Consecutive failures
  // are logged once. The leader retries, and retains the local segments.
  | 'remote-copy-failed'
  | 'remote-copy-resumed'
  // The object store is failing or is not owned by this cluster, and the line gives the reason. `store-usable` follows
  // when a write and a read succeed.
  | 'store-unusable'
  | 'store-usable'
  // The backup task given in `part` is failing on this broker, or has recovered. Consecutive failures are logged once.
  // The `history` task deletes expired backup snapshots and deleted topics.
  | 'backup-failed'
  | 'backup-resumed'
  // A backup snapshot is taking longer than the backup interval (at least 10 s, at most one minute). `waitsFor` names
  // the step and the brokers. See [a slow snapshot](docs/running/backup.md#a-slow-snapshot).
  | 'backup-slow'
  // The backup snapshot during a graceful shutdown failed or took more than 3 s. The backup may lack the changes since
  // the previous snapshot.
  | 'no-backup-at-stop'
  // A [mirror](docs/reference/migration-and-mirroring.md#mirrors) cannot copy the source cluster's partitions, topics
  // or groups (the field `of` says which), or has recovered. Consecutive failures are logged once, and the mirror
  // retries.
  | 'mirror-interrupted'
  | 'mirror-continues'
  // Mirroring of a partition stopped because the source lost records, or has resumed. `moldau mirror status` shows the
  // fix.
  | 'mirror-partition-stopped'
  | 'mirror-partition-resumed'
  // Stages in the life cycle of a [mirror](docs/running/mirror.md).
  | 'mirror-created'
  | 'mirror-topic-created'
  | 'mirror-topic-reversed'
  | 'mirror-promoted'
  | 'mirror-deleted'
  // The steps of `moldau restore`. `partition-restored` is logged for each non-tiered partition that was read from the
  // object store.
  | 'restore-started'
  | 'restore-created-topics'
  | 'partition-restored'
  | 'restore-finished'
  // A corrupt part of a partition's backup was left out, which `moldau restore --accept-losses` permits.
  | 'restore-skipped-records'
  // `moldau restore --topic` created the topic named in the field `as` from a backup snapshot. `cutMs` is the time of
  // that snapshot, in epoch milliseconds.
  | 'topic-restored'
  // A leader with an empty log [restores the
  // records](docs/reference/backup-and-undelete.md#recovering-a-lost-partition) below the offset `end` from the backup.
  // Later records are lost.
  | 'lost-partition-taken-from-store'
  // Records could not be read from the object store. The line reports the object and the cause. At most one line a
  // minute for a topic, or for a partition with a corrupt object. Consumers wait, and the broker keeps retrying.
  | 'remote-read-failed'
  // The limit of open files is low, or was reached. Raise `ulimit -n`.
  | 'few-open-files'
  | 'too-many-open-files'
  // A connection could not be accepted, or a limit was reached. The line reports the limit.
  | 'accept-failed'
  | 'connection-refused'
  // The thread of the schema registry or the console hit a bug, or has run out of memory. The next request starts it
  // again.
  | 'schema-registry-failed'
  | 'console-failed'
  // A connection was closed because of the data that it sent. Check that client.
  | 'connection-ended'
  // A [slow or frozen client](docs/reference/operating-systems-and-networks.md#slow-clients) held memory that others
  // needed. `closed` counts the connections since the previous line.
  | 'slow-client-closed'
  // A client uses TLS on a plaintext port, or omits TLS or SASL. The line reports the setting. Logged once a minute for
  // each address.
  | 'wrong-security-protocol'
  // A TLS handshake or an authentication failed. Logged once a minute per address. Fix or block that client.
  | 'authentication-failed'
  | 'http-login-failed'
  // Connections were closed, because their password or delegation token was changed or deleted.
  | 'login-revoked'
  // This node cannot authenticate to another node, and keeps retrying. Compare their certificates and JAAS entries.
  | 'peer-login-failed'
  // The DNS lookup of a [host name](docs/reference/operating-systems-and-networks.md#host-names-and-firewalls) takes
  // over half a second, fails, or has recovered. The addresses in `lastAddresses` are used meanwhile. Check the name
  // servers, unless that node is stopped.
  | 'name-look-up-slow'
  | 'name-look-up-failing'
  | 'name-look-up-recovered'
  // A certificate expires within 30 days. Replace the certificate. The event is logged once a day.
  | 'certificate-expires'
  // Changed key or trust stores have been loaded, or a change was rejected and the listener keeps its previous
  // settings. Correct a rejected change before the next restart.
  | 'certificates-replaced'
  | 'security-change-refused'
  // Either the identity provider's keys cannot be read, and the previous keys stay in use, or its key set has no usable
  // key, and all tokens are rejected.
  | 'oauth-keys-unavailable'
  // A request lacked a permission. Logged once a minute for each kind of denial. Grant the permission if the user
  // should have it.
  | 'access-denied'
  // A node's principal lacks permissions, or would lack them after a restart. Add the principal to `super.users` on all
  // nodes.
  | 'access-denied-at-start'
  | 'node-is-no-super-user'
  | 'denied-by-other-node'
  // The [audit log](docs/reference/tls-and-authentication.md#audit-log) entry for a change to a topic, setting, user,
  // ACL, schema or group offsets.
  | 'admin-change'
  // A user has changed ACLs.
  | 'acls-created'
  | 'acls-deleted'
  // A client was throttled. Raise the quota with `moldau quota set`, or slow the client down.
  | 'quota-exceeded'
  // A request handler failed, and the client received an error code. Report this as a bug if the line has a stack
  // trace.
  | 'request-failed'
  // Something was rejected or evicted to keep the memory bounded. `limit` is a row of
  // [Limits](docs/reference/limits.md). At most one line a minute for each limit.
  | 'limit-reached'
  // A transactional producer was rejected. `reason` reports the limit, or the broker that needs an upgrade.
  | 'transaction-refused'
  // A producer did not end its transaction in time, so the transaction was aborted. If this happens often, raise the
  // producer's `transaction.timeout.ms`.
  | 'transaction-timed-out'
  // A topic was created or deleted.
  | 'topic-created'
  | 'topic-deleted'
  // A soft-deleted topic was removed from the disks, and cannot be undeleted. `reason` is `expired` (after
  // `moldau.deleted.topics.retention.ms`), `too-many` (more than `moldau.deleted.topics.max` such topics, or more than
  // 50,000 partitions in them) or `disk-short` (low disk space).
  | 'kept-topic-dropped'
  // Soft-deleted topics could not be removed from the disks, usually because there is no controller. The broker
  // retries.
  | 'kept-topics-upkeep-failed'
  // This replica of a deleted topic is corrupt or on a failed disk. An undelete needs another replica.
  | 'log-not-kept'
  // The broker started without the authentication or the authorizer that it had on its previous start. If this is
  // unintended, restore the [settings](docs/reference/tls-and-authentication.md#secured-log-directories).
  | 'security-reduced'
  // The file `moldau-secured`, which [protects a log directory from an unsecured
  // start](docs/reference/tls-and-authentication.md#secured-log-directories), could not be written or deleted. Check
  // the disk. The next start tries again.
  | 'security-not-recorded'
  // A test broker has applied or adapted a part of the file in its `apply` option. `change` describes it.
  | 'file-applied'
  // A test broker cannot continue. `err` gives the reason.
  | 'broker-failed'
  // A topic listed in `moldau.topics` (the topics to create at startup) exists with other partitions, replicas or
  // settings. Change the topic or the list.
  | 'topic-differs'
  // A topic listed in `moldau.topics` could not be created. The line gives the reason. Creation is retried if brokers
  // are missing.
  | 'topic-not-created'
  // A broker joins, leaves or returns, as the controller sees it. `broker-waits-for-others` means that a new controller
  // keeps a dead broker in the ISR until it knows whether another in-sync replica is running.
  | 'broker-registered'
  | 'broker-fenced'
  | 'broker-unfenced'
  | 'broker-waits-for-others'
  // The controller copies these `partitions` to further machines, or gives the reason why it cannot.
  | 'replicas-adding'
  | 'replicas-not-added'
  // The controller rejected a broker. The line gives the reason, such as an old release or a node id that is in use.
  | 'broker-registration-refused'
  // This node's clock is `offsetMs` ahead of most brokers' clocks, so the node [uses their
  // time](docs/reference/operating-systems-and-networks.md#clocks). `clock-right` follows when the clocks agree again.
  | 'clock-wrong'
  | 'clock-right'
  // The controller has elected a `leader` that may lack acknowledged records. If more than 100 partitions are affected,
  // `more` counts the rest.
  | 'unclean-election'
  // A broker is making no progress, for the reason in `cause`, and [transfers its partition
  // leadership](docs/reference/degraded-brokers.md), or is healthy again. The controller logs the first two events, and
  // the affected broker logs the other two.
  | 'broker-degraded'
  | 'broker-returned'
  | 'degraded'
  | 'degradation-ended'
  // An fsync in `directory` has been pending for 5 s. Check the disk. `disk-resumed` follows when the fsync completes.
  | 'disk-hangs'
  | 'disk-resumed'
  // Another broker has not responded to pings for 5 s. Check the network and `reason`. `broker-reachable` follows when
  // that broker responds again.
  | 'broker-unreachable'
  | 'broker-reachable'
  // A network partition has [isolated this broker](docs/reference/degraded-brokers.md#isolated-brokers), which
  // redirects its clients to the other brokers. Check its network. `isolation-ended` follows when it reconnects.
  | 'isolated'
  | 'isolation-ended'
  // A broker refuses connections, or has missed heartbeats for too long. Its partitions get new leaders.
  | 'broker-gone'
  | 'broker-session-expired'
  // This broker cannot reach the controller. This is normal during a controller failover. Otherwise, check the network.
  | 'heartbeat-failed'
  | 'heartbeat-refused'
  | 'controller-registration-failed'
  // The broker could not transfer partition leadership during shutdown. The controller elects new leaders afterwards.
  | 'controlled-shutdown-failed'
  | 'left-without-a-controller'
  // An error occurred during shutdown. The next start recovers the logs.
  | 'close-failed'
  | 'stop-failed'
  // The leadership of the metadata quorum changed.
  | 'metadata-quorum-leader'
  | 'metadata-quorum-follower'
  | 'metadata-quorum-resigned'
  // There is no active controller. If this persists, no majority of the voters is reachable.
  | 'metadata-quorum-without-leader'
  // The metadata could not be written or applied. Check the disk. The process exits if it cannot continue.
  | 'metadata-quorum-failed'
  | 'metadata-change-failed'
  // The controller could not record its own activation, a leader election or the fencing of a broker. `err` gives the
  // reason.
  | 'activation-failed'
  | 'election-failed'
  | 'broker-fencing-failed'
  // A bug in a mirror, which tries again. Please report it, like the next five.
  | 'mirror-failed'
  // A bug in the console's lag charts.
  | 'lag-recording-failed'
  // A bug in creating first users or removing tokens.
  | 'credential-upkeep-failed'
  // A bug in writing a no-op record.
  | 'idle-record-failed'
  // A bug in a repair or scrub. The scrub resumes after a restart.
  | 'log-repair-failed'
  | 'scrub-failed'
  // A bug in a group's background work.
  | 'group-job-failed'
  // The broker detected a bug in replication, and stops to protect its records. Start it again, and report the stack
  // trace.
  | 'invariant-violated'
  // `quorum-state` or the metadata log is missing. This node votes after it has caught up.
  | 'metadata-quorum-past-lost'
  // This empty node was called by an existing cluster, and joins it. To start a new one, stop the callers and delete
  // `marker`.
  | 'joining-existing-cluster'
  // This node has [run apart from its cluster](docs/troubleshooting/restored-node.md), and has quarantined all its logs.
  | 'superseded-logs-set-aside'
  // This node has read a new set of voters. `isVoter` says whether this node is one of them.
  | 'metadata-quorum-voters'
  // A voter runs at [another address](docs/reference/roles-and-quorum.md#changing-addresses) than the metadata records.
  | 'voter-found'
  // This node has replaced its metadata with that of [a recovered
  // cluster](docs/troubleshooting/lost-majority.md#an-old-node-returns).
  | 'joined-recovered-cluster'
  // Voters from before a recovery have elected a leader, which this node does not follow. If this persists, stop them,
  // and start them one at a time.
  | 'leader-of-former-quorum'
  // The controller has restored the value that a recovery had lowered, or has failed to and tries again.
  | 'min-insync-replicas-restored'
  | 'min-insync-replicas-not-restored'
  // The leader has not added this controller, or has not accepted its new address. `why` gives the reason, and the node
  // tries again.
  | 'voter-change-refused'
  // A controller-only node is ready.
  | 'controller-started'
  // With [multiple brokers per machine](docs/reference/multiple-cores.md): a broker's process has started, or has
  // exited for the given `reason` and will be started again.
  | 'broker-process-started'
  | 'broker-process-ended'
  // With multiple brokers per machine: a broker's process has printed a `line` that is not a log event, for example its
  // last error.
  | 'broker-process-output'
  // Nodes of two clusters list each other as voters. Correct `controller.quorum.voters`, or empty the wrong directory.
  | 'voter-of-another-cluster'
  | 'voters-of-different-clusters'
  // Another controller rejected a request, or sent invalid data. Compare versions and settings.
  | 'quorum-request-refused'
  | 'quorum-fetch-refused'
  | 'quorum-fetch-unusable'
  // Routine maintenance of the metadata log.
  | 'metadata-log-truncated'
  | 'metadata-snapshot-written'
  | 'metadata-snapshot-fetched'
  // A metadata snapshot could not be read or written. Another snapshot is used. If this repeats, check the disk.
  | 'metadata-snapshot-refused'
  | 'metadata-snapshot-unusable'
  | 'metadata-snapshot-damaged'
  | 'metadata-snapshot-failed'
  // After a power failure, records were copied from the [journal](docs/reference/disks-and-durability.md#the-journal)
  // (the write-ahead log of a log directory) to their segments.
  | 'journal-restored'
  // After a crash the journal was missing or corrupt, and partitions without another replica are offline. See [Disks
  // and durability](docs/reference/disks-and-durability.md#journal-loss).
  | 'journal-lost'
  // Records in the journal do not match the segments, for the given `reason`. A copy of the journal is kept in the
  // reported `file`.
  | 'journal-entries-skipped'
  | 'journal-set-aside'
  // Recovery found valid batches beyond the end of a log and quarantined them in the reported `files`. See [Disks and
  // durability](docs/reference/disks-and-durability.md#log-recovery-after-a-crash).
  | 'records-set-aside'
  // The file system ignores case, and another topic has this partition's directory. The replica is offline until one of
  // the two topics is deleted.
  | 'log-name-taken'
  // A checkpoint file was not written because the disk is full. No record is lost.
  | 'checkpoint-postponed'
  // The previous run ended without a graceful shutdown. Logs are checked, and incomplete writes are truncated.
  | 'unclean-start'
  | 'torn-tail-cut'
  | 'log-suspect'
  // The reported offsets are [corrupt](docs/reference/disks-and-durability.md#corrupt-records) on this broker's disk. A
  // repair starts. At most one line a minute for each segment.
  | 'log-damaged'
  // An intact copy from `source` has replaced the corrupt bytes, which are quarantined in `setAside`. Check the disk
  // and the memory of the machine.
  | 'log-repaired'
  // [An auxiliary file, such as an index or
  // checkpoint,](docs/reference/disks-and-durability.md#index-and-checkpoint-files) was corrupt, and is ignored,
  // restored or rebuilt. Check the disk, unless Kafka or an older release has used the directory last.
  | 'checkpoint-damaged'
  | 'log-files-rebuilt'
  // `leader-epoch-checkpoint` disagreed with the reported batches, and the file or their epochs were corrected. Check
  // the disk.
  | 'epoch-history-corrected'
  // The reported offsets are [missing between two
  // segments](docs/reference/disks-and-durability.md#missing-or-truncated-segments), and no replica has them. Unless
  // the topic was once compacted, a segment file was lost or truncated.
  | 'log-gap-accepted'
  // No intact copy of the reported offsets was found. `advice` explains how to recover or skip them. The broker keeps
  // retrying, and repeats the line every hour.
  | 'log-not-repaired'
  // The reported offsets were corrupt, and were removed from this replica because they are listed in the setting
  // `moldau.log.give.up.damaged`.
  | 'damaged-records-given-up'
  // A log is corrupt. If the partition has other replicas, the log is fetched again [once one of them
  // leads](docs/reference/disks-and-durability.md#missing-first-segment). Otherwise [restore it from the
  // backup](docs/reference/backup-and-undelete.md#recovering-a-lost-partition).
  | 'log-corrupt'
  | 'partition-offline'
  | 'log-read-failed'
  // A replica [may have missed a deletion](docs/reference/replica-verification.md#missed-tombstones-and-markers), and
  // copies its partition again. No action is needed.
  | 'outdated-log-fetched-again'
  // The old log is quarantined in a directory whose name ends with `-stray`. Delete that directory when you do not need
  // its records.
  | 'damaged-log-fetched-again'
  | 'log-set-aside'
  // A write or fsync failed, or the directory cannot be opened. Its replicas are offline, and the process exits if this
  // is the last log directory or the metadata directory. Repair the disk and restart.
  | 'log-directory-offline'
  // The directory of these replicas is empty or no longer in `log.dirs`. See [Disks and
  // durability](docs/reference/disks-and-durability.md).
  | 'replicas-lost'
  // No controller has recorded the directories of replicas yet. Check the controllers and their version.
  | 'directory-assignment-waits'
  // A move between directories began, is complete, was cancelled or interrupted, or failed. After a failure the replica
  // stays where it was.
  | 'replica-move-started'
  | 'replica-moved'
  | 'replica-move-ended'
  | 'replica-move-failed'
  // A note from the check that moldau runs on directories written by Apache Kafka. See [Migration and
  // mirroring](docs/reference/migration-and-mirroring.md).
  | 'data-check'
  // Free space is running low, is below `moldau.disk.reserve.bytes`, or is sufficient again.
  | 'disk-filling'
  | 'disk-low'
  | 'disk-recovered'
  // The files of a deleted topic were removed, or could not be. After a failure, delete the reported directory
  // manually.
  | 'log-deleted'
  | 'log-delete-failed'
  // A log was compacted, or compaction failed. After a failure the log keeps growing, and the line gives the reason.
  | 'log-cleaned'
  | 'log-clean-failed'
  // A follower truncated records that its leader does not have. Records below the high watermark are truncated only
  // after an election that has lost records.
  | 'log-cut'
  | 'log-cut-below-high-watermark'
  | 'log-cut-failed'
  // A follower cannot read the end offset of the log in the object store. The follower stays out of sync and tries
  // again. `err` says what to repair.
  | 'follower-waits-for-store'
  // A new leader cannot read data that it needs from the object store. See [Delayed
  // leadership](docs/reference/log-events.md#delayed-leadership).
  | 'leadership-delayed'
  // A replica has truncated the offsets from `from` to `upto` (exclusive), and has
  // [quarantined](docs/troubleshooting/quarantine.md) them in `directory`. Unless `isUncommitted`, they may have been
  // acknowledged. The other two events mean that space was short.
  | 'cut-records-kept'
  | 'cut-records-not-kept'
  | 'cut-records-deleted'
  // The log of a new leader was not a continuation of the log in the object store, after an unclean election, the loss
  // of a disk, or a restore. The log is reset to start at the offset `end`, where the log in the object store ends.
  // Later records that were not uploaded are lost.
  | 'leader-began-from-store'
  // A new leader lacked the transaction markers for records in the object store, and appended markers with the original
  // outcomes.
  | 'lost-markers-appended'
  // The leader epochs of remote records were lost with `leader-epoch-checkpoint`, and cannot be read from the object
  // store yet. Uploads of the partition wait until `epochs-restored`.
  | 'epochs-incomplete'
  | 'epochs-restored'
  // A follower cannot copy from its leader. If this persists, check the network and the leader's disk.
  | 'replica-fetch-failing'
  | 'replica-fetch-recovered'
  | 'fetched-records-refused'
  // A change of in-sync replicas did not reach the controller. It is sent again.
  | 'alter-partition-failed'
  // A group rebalanced. The line gives the reason.
  | 'group-changed'
  // This broker has loaded a partition of an internal topic, and coordinates the groups, transactions or share
  // partitions stored in it.
  | 'groups-loaded'
  | 'transactions-loaded'
  | 'share-state-loaded'
  | 'coordinator-log-read-again'
  // The log of committed offsets or of transactions cannot be read. Proceed as for `log-read-failed`.
  | 'coordinator-log-not-loaded'
  | 'coordinator-log-not-followed'
  // An [ordered queue](docs/reference/ordered-queues.md) cannot read the keys at `offset`, because of a corrupt batch
  // or an object store failure. Later records wait, and the read is retried.
  | 'share-keys-unreadable'
  // Records have reached the delivery limit of a share group and are not delivered again. `offsets` lists them. If the
  // line names no `deadLetterTopic`, they remain only in the original topic, from which [`moldau
  // replay`](docs/reference/commands.md#replay) can copy them. At most one line a minute for each group.
  // `moldau_share_archived_records_total` counts every such record.
  | 'share-records-archived'
  // A dead letter was written without the copy of its record. Raise `max.message.bytes` of the dead-letter topic. At
  // most one line a minute for each group.
  | 'dead-letter-too-large'
  // Retention has waited an hour for the dead letters of the named groups, and deletes the records. Run `moldau
  // doctor`.
  | 'retention-hold-expired'
  // Retention or DeleteRecords has removed records that a share group had not finished. Add share consumers, or raise
  // the retention. At most one line a minute for each group.
  | 'share-records-deleted'
  // The dead letters of a share group cannot be written. `reason` says what to change. The records are kept and tried
  // again after 1 to 30 s. `moldau group configure --no-dead-letters` discards them.
  | 'dead-letters-not-written'
  // A partition leader cannot read or write the state of a share group. Acknowledgements fail, and new sessions get no
  // records. Check the leaders and in-sync replicas of `__share_group_state`.
  | 'share-state-unavailable'
  // The start offset of a share group is above the log end offset, for example after an unclean election. New records
  // below `startOffset` are not delivered. Stop the share consumers and reset the group's offsets with `moldau group
  // seek`.
  | 'share-offset-beyond-log'
  // The header `moldau.not.before` of the record at `offset` is neither epoch milliseconds nor ISO 8601 with a time
  // zone. The record was not delayed. Correct the producer.
  | 'not-before-header-malformed'
  // Records from `offset` on were deleted before the group read them. `deleted` counts those records, and `skipped`
  // counts existing records that the group then skipped. `moldau group describe` shows how to read the skipped records.
  | 'group-records-deleted-unread'
  // Groups need memory, so the [idle offsets](docs/reference/consumer-groups.md#idle-groups) of this group were deleted.
  | 'idle-offsets-evicted'
  // Committed offsets of a deleted topic could not be removed. They expire after the offset retention period.
  | 'offsets-of-deleted-topics-kept'
  // The on-disk cache of coordinator state is unavailable, so the next start takes longer.
  | 'coordinator-snapshot-not-read'
  | 'coordinator-snapshot-not-written'
  | 'snapshot-cache-failed'
