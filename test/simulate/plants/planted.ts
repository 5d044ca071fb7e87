// Bugs that are put into a copy of the sources to test the simulator. Each bug names a file, a text in that file, and a
// replacement for the text. Some are bugs that a real system had. The others leave out a step that prevents the loss of
// data.

import type { RunOptions } from '../../../clients/simulate/run-options.ts'
import type { ClientKind } from '../../../clients/simulate/workloads/run-settings.ts'
import type { FaultKind } from '../../../clients/simulate/world/fault-kinds.ts'
import type { LayoutOptions } from '../../../clients/simulate/world/layout.ts'
import type { Invariant } from '../../../clients/simulate/world/violation.ts'
import type { PromiseName } from '../applications/checks/promises.ts'

export interface Plant {
  readonly name: string
  /** The invariants that the bug violates. A violation of another invariant does not count as finding the bug, because
   *  it may only mean that a broker could not start. */
  readonly expected: readonly (Invariant | PromiseName)[]
  readonly changes: readonly { readonly file: string; readonly find: string; readonly replace: string }[]
  /** The kinds of faults that are needed to find the bug. By default, all kinds are used. */
  readonly kinds?: readonly FaultKind[]
  /** By default only the basic clients run, so that a seed takes less time. */
  readonly clients?: readonly ClientKind[]
  /** The test file that finds a bug which the simulator needs too many seeds for. It is tried with the known bugs. */
  readonly foundBy?: string
  /** The generated applications must find it, instead of a run of `moldau sim`. Only the seed of a run then counts. */
  readonly isInApplications?: boolean
  readonly layout?: Partial<LayoutOptions & Pick<RunOptions, 'disasters' | 'mix'>>
}

export const one = (file: string, find: string, replace: string): Plant['changes'] => [{ file, find, replace }]

export const PLANTS: readonly Plant[] = [
  {
    name: 'commit below min ISR',
    kinds: ['blocked-port', 'cut', 'restart', 'kill'],
    expected: ['enough-copies'],
    changes: one('replication/leader.ts', 'if (isUnderMinIsr(leader)) return leader.highWatermark', '')
  },
  {
    name: 'truncate to the high watermark',
    expected: ['kept-prefix'],
    changes: one(
      'replication/follower.ts',
      'if (input.divergingEpoch !== null) {',
      `if (follower.hasBegun !== true && follower.log.logEndOffset > follower.highWatermark) {
        follower.hasBegun = true
        truncate(follower, follower.highWatermark, effects)
        return
    }
    follower.hasBegun = true
    if (input.divergingEpoch !== null) {`
    )
  },
  {
    name: 'omit the epoch check: diverging logs are not detected',
    kinds: ['slow-link', 'isolate', 'kill'],
    expected: ['equal-prefix'],
    changes: one('broker/fetch/read.ts', 'const diverging = divergence(target, partition)', 'const diverging = null')
  },
  {
    name: 'send batches from the disk unchecked',
    expected: ['reads-committed'],
    kinds: ['damaged-records'],
    changes: one('storage/log/state/state.ts', 'return this.options.settings?.checksReads ?? true', 'return false')
  },
  {
    name: 'scrub nothing',
    expected: ['progress'],
    kinds: ['damaged-records'],
    changes: one('broker/features/repair/scrub.ts', 'return this.#rate > 0', 'return false')
  },
  {
    name: 'vote twice in an epoch',
    kinds: ['kill', 'slow-disk', 'slow-link'],
    // The second vote is not stored, so the first leader that it elects already lacks a majority.
    expected: ['one-leader', 'voter-majority'],
    changes: one('replication/quorum/election.ts', 'return quorum.votedId === input.candidateId', 'return true')
  },
  {
    name: 'serve above the high watermark',
    expected: ['reads-committed'],
    changes: one(
      'broker/fetch/read.ts',
      'return request.isolationLevel === READ_COMMITTED ? partition.lastStableOffset : partition.highWatermark',
      'return partition.logEndOffset'
    )
  },
  {
    name: 'acknowledge before the sync',
    // The metadata log has the same writer, and commits before any topic does.
    expected: ['voter-majority', 'enough-copies'],
    changes: one(
      'storage/log/write/writer.ts',
      'if (this.#wantedEnd < this.#writtenEnd) this.#publish',
      'this.#publish'
    )
  },
  {
    name: 'a commit of the journal is not synced',
    expected: ['enough-copies'],
    changes: one('storage/journal/journal.ts', 'file.sync(commit.sizeInBytes))', 'Promise.resolve())')
  },
  {
    name: 'commits of the journal are acknowledged out of order',
    kinds: ['slow-disk'],
    expected: ['enough-copies'],
    changes: one(
      'storage/journal/commit-order.ts',
      'own.isSynced = true',
      'return this.#open.splice(this.#open.indexOf(own), 1).map(each => each.commit);'
    ).concat(
      // Otherwise the disk would notice a shared descriptor first.
      one('storage/files/files-memory.ts', 'descriptor.runningSyncs === 0', 'true')
    )
  },
  {
    name: 'a failed sync of the journal is ignored if another one overlaps it',
    expected: ['enough-copies'],
    changes: one(
      'storage/journal/journal.ts',
      'this.#runningSyncs--\n        this.#fail(error)',
      'this.#runningSyncs--; if (commit.overlaps || this.#open.size > 1) this.#synced(commit); else this.#fail(error);'
    ),
    kinds: ['failed-sync', 'slow-disk'],
    foundBy: 'test/storage/journal/overlap.test.ts'
  },
  {
    name: 'a blocking commit of the journal is not synced',
    expected: ['enough-copies'],
    changes: one('storage/journal/journal-file.ts', 'syncs.fdatasync(this.#fd)', '')
  },
  {
    name: 'a file of the journal is reused before its logs have synced their segments',
    expected: ['enough-copies', 'complete-leader', 'kept-prefix'],
    changes: one('storage/journal/journal.ts', 'syncPaced([...sources],', 'syncPaced([],'),
    kinds: ['power-loss', 'power-loss-all', 'torn-write']
  },
  {
    name: 'a follower reports unsynced records',
    expected: ['enough-copies'],
    changes: one(
      'replication/follower.ts',
      'follower.log.syncedEndOffset < follower.log.logEndOffset ? null : endPositionOf(follower)',
      'endPositionOf(follower)'
    )
  },
  {
    name: 'a continued session counts what was sent as synced',
    expected: ['enough-copies'],
    changes: one('broker/fetch/follower-progress.ts', 'window?.syncedEndOffset ?? fetchOffset', 'fetchOffset')
  },
  {
    name: 'a continued session reports the log end as the synced end',
    expected: ['enough-copies'],
    changes: one(
      'broker/partitions/partition/following.ts',
      'this.#follower.log.syncedEndOffset',
      'this.#follower.log.logEndOffset'
    )
  },
  {
    name: 'keep a fenced broker in the in-sync set',
    expected: ['isr-alive'],
    changes: one(
      'replication/controller/brokers/brokers.ts',
      "return [...withoutBroker(image, brokerId, 'gone', rules), fenced]",
      'return [fenced]'
    )
  },
  {
    name: 'elect a replica that is not in sync',
    expected: ['complete-leader', 'progress'],
    changes: one(
      'replication/controller/partitions/election.ts',
      '!needsComparison && (isr.includes(id) || (isr.length === 0 && elr.includes(id))) && mayLead(id)',
      'mayLead(id)'
    )
  },
  {
    name: 'elect a restarted replica whatever the other logs have',
    expected: ['complete-leader'],
    changes: one('replication/controller/elections/log-comparison.ts', 'log.details?.wasInSync === true', 'true'),
    kinds: ['old-snapshot']
  },
  {
    name: 'keep the leader epochs of truncated records',
    expected: ['available', 'progress'],
    changes: [
      {
        file: 'storage/log/truncation.ts',
        find: 'log.tail.truncateTo(end)\n    log.epochs.truncateFromEnd(end)',
        replace: 'log.tail.truncateTo(end)'
      },
      { file: 'storage/log/truncation.ts', find: 'log.epochs.truncateFromEnd(offset)', replace: '' }
    ],
    kinds: ['cut', 'isolate', 'slow-link', 'slow-disk', 'pause']
  },
  {
    name: 'return truncated batches from memory',
    foundBy: 'test/storage/log/log.test.ts',
    expected: ['reads-committed'],
    changes: one('storage/log/truncation.ts', 'log.tail.truncateTo(end)', '')
  },
  {
    name: 'reuse an offset within an epoch after a failed write',
    expected: ['kept-prefix', 'one-batch', 'one-image'],
    changes: [
      {
        file: 'storage/log/write/writer.ts',
        find: 'this.#failure ??= failure\n    this.#drop()\n    this.#flushTimer?.cancel()\n    this.#settle()\n    if (isNews)',
        replace: 'this.#drop()\n    this.#settle()\n    if (isNews)'
      },
      {
        file: 'storage/log/log.ts',
        find: 'options.onFailure({ error, operation, durableEndOffset })',
        replace: 'this.truncateTo(durableEndOffset).catch(() => {})'
      }
    ],
    kinds: ['failed-sync', 'disk-full', 'slow-disk', 'pause']
  },
  {
    name: 'ignore a failed sync',
    expected: ['complete-leader', 'enough-copies', 'contiguous-log', 'voter-majority'],
    changes: one('storage/log/write/sync-round.ts', 'this.#o.onFailed(error)', ''),
    kinds: ['failed-sync', 'power-loss', 'power-loss-all', 'torn-write', 'kill']
  },
  {
    name: "lose a producer's sequence at failover",
    expected: ['sequence-known'],
    changes: one(
      'storage/log/append.ts',
      'updateProducer(log, batch)\n    log.epochs.assign(epoch, base)',
      'log.epochs.assign(epoch, base);'
    )
  },
  {
    name: 'acknowledge a repeated batch before it is committed',
    kinds: ['slow-link', 'slow-disk', 'reset'],
    expected: ['acked-is-committed'],
    changes: one(
      'broker/handlers/records/produce-pending.ts',
      'const awaited = new Acks(',
      "if (result.kind === 'duplicate') return response;\n    const awaited = new Acks("
    )
  },
  {
    name: 'lead in an epoch of an earlier incarnation',
    expected: ['one-leader'],
    changes: one('broker/partitions/partitions.ts', 'if (!this.#hasEntered && !this.#mayLeadAlone())', 'if (false)')
  },
  {
    name: 'return a group offset before it is committed',
    expected: ['group-offsets'],
    changes: one(
      'broker/groups/shard.ts',
      'this.#state.committedOffsets(groupId, this.log.highWatermark)',
      'this.#state.offsets.get(groupId)'
    ),
    kinds: ['cut', 'cut-one-way']
  },
  {
    name: 'keep a group offset that was reverted',
    foundBy: 'test/broker/groups/state.test.ts',
    expected: ['group-offsets'],
    changes: one(
      'broker/groups/state/state.ts',
      'rollback(upto: Offset): void {',
      'rollback(upto: Offset): void { return;'
    ),
    kinds: ['cut', 'isolate', 'slow-link', 'slow-disk', 'pause']
  },
  {
    name: 'a commit of a removed member undoes a seek',
    expected: ['group-offsets'],
    changes: one(
      'broker/groups/offsets.ts',
      'if (errorCode !== ErrorCode.NONE) return errorCode',
      'if (errorCode !== ErrorCode.NONE) return ErrorCode.NONE'
    ),
    kinds: ['kill']
  },
  {
    name: 'a new voter with an empty disk votes',
    expected: ['complete-leader'],
    changes: one(
      'replication/quorum/state.ts',
      'isFresh: stored === null && !isFormatted && mayHaveVoted',
      'isFresh: false'
    ),
    kinds: ['wipe', 'isolate', 'cut', 'pause']
  },
  {
    name: 'acknowledge a batch after the write',
    expected: ['acked-is-committed'],
    changes: one(
      'broker/handlers/records/produce-pending.ts',
      'partition.whenCommitted(endOffset, awaited)',
      'partition.whenWritten(endOffset, awaited)'
    )
  },
  {
    name: 'the metadata snapshot leaves out the settings of topics',
    expected: ['one-image'],
    changes: one(
      'replication/metadata/image.ts',
      'for (const { resourceType, resourceName, values } of this.#configs.values()) {',
      'for (const { resourceType, resourceName, values } of []) {'
    )
  },
  {
    name: 'the metadata log is truncated before its snapshot is written',
    expected: ['healthy-broker'],
    changes: [
      {
        file: 'broker/quorum/stored/metadata-snapshots.ts',
        find: 'await this.#files.writeFileAtomically(this.#file(id), bytes)\n    this.#ids = await this.#list()',
        replace:
          'void this.#files.writeFileAtomically(this.#file(id), bytes).catch(() => {});\n this.#ids = [id, ...this.#ids];'
      },
      {
        file: 'broker/quorum/stored/metadata-snapshots.ts',
        find: 'return this.#ids[1]?.endOffset ?? 0',
        replace: 'return this.#ids[0]?.endOffset ?? 0'
      }
    ]
  },
  {
    name: 'give producer ids twice',
    expected: ['producer-ids'],
    changes: one(
      'replication/controller/elections/leaders.ts',
      'producerIdStart + PRODUCER_ID_BLOCK_SIZE',
      'producerIdStart + 1'
    )
  },
  {
    name: 'end a reassignment before its new replicas are in sync',
    expected: ['isr-alive', 'complete-leader'],
    changes: one(
      'replication/controller/partitions/election.ts',
      'const isr = target.isr.filter(stays)\n  const replicas = target.replicas.filter(stays)',
      'const replicas = target.replicas.filter(stays);\n    const isr = replicas;'
    )
  },
  {
    name: 'a restarted broker does not search the log for the older batches of a producer',
    expected: ['sequence-known'],
    changes: one('storage/log/append.ts', 'findOlderBatches(log, lacking)', ''),
    foundBy: 'test/storage/log/older-batches.test.ts'
  },
  {
    name: 'a restarted broker ignores the file with the older batches of producers',
    expected: ['sequence-known'],
    changes: one('storage/log/producers/producer-snapshots.ts', 'readOlderBatches(producers, older, snapshot)', ';'),
    foundBy: 'test/storage/log/older-batches.test.ts'
  },
  {
    name: "trust the largest timestamp in a client's batch header",
    expected: ['timestamps'],
    changes: one(
      'storage/log/write/validate.ts',
      "const timestamp = type === 'LogAppendTime' ? nowMs : largest",
      "const timestamp = type === 'LogAppendTime' ? nowMs : maxTimestamp(batch, 0)"
    )
  },
  {
    name: 'return batches without records to a consumer of a compacted topic',
    expected: ['compaction'],
    changes: one(
      'storage/log/state/consumer-read.ts',
      'result.records[0] === undefined || hasRecordFrom',
      'true || hasRecordFrom'
    )
  },
  {
    name: 'a busy broker is degraded as slow',
    expected: ['leaders-settle'],
    changes: one('replication/controller/health/causes.ts', 'delaysItsPings(broker, heard) || ', ''),
    kinds: ['overload'],
    layout: { features: ['cpu-limits'] }
  },
  {
    name: 'a broker with a full disk stays the leader',
    expected: ['available'],
    changes: one('replication/controller/health/sick-replicas.ts', 'if (fullLogDirs.length === 0)', 'if (true)'),
    kinds: ['disk-full']
  },
  {
    name: 'a broker that cannot read its log stays the leader',
    expected: ['available'],
    changes: one(
      'replication/controller/health/sick-replicas.ts',
      'demote(topic, id, partition, { isUnreadable: true, isRefused, leaderEpoch: leaderEpochs[at] ?? -1 })',
      ''
    ),
    kinds: ['unreadable-disk']
  },
  {
    name: 'a reassignment waits for a dead replica that stays',
    expected: ['available'],
    changes: one(
      'replication/controller/partitions/election.ts',
      'isShrinking ? replicas : addingReplicas.filter(stays)',
      'replicas'
    ),
    kinds: ['kill', 'power-loss', 'pause']
  },
  {
    name: 'a stop waits for clients that do not read',
    expected: ['quick-stop'],
    changes: [
      { file: 'broker/net/listener.ts', find: 'const DRAIN_MS = 1500', replace: 'const DRAIN_MS = 60_000' },
      { file: 'broker/net/connection.ts', find: 'const CLOSE_MS = 250', replace: 'const CLOSE_MS = 60_000' }
    ],
    kinds: ['restart']
  }
]
