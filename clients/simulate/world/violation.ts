// The error that a checker throws. It names the violated invariant. Only checkers throw this error, so that shrink.ts
// can compare the violations of two runs.

/** All invariants, each with a description of what must hold. */
export const INVARIANTS = {
  'one-leader': 'each epoch of a partition or the quorum has one leader process',
  'one-batch': 'two different batches never have the same epoch and offset',
  'contiguous-log': 'a log has no gap, no overlap, and only valid batches',
  'high-watermark': 'the high watermark never decreases within an epoch, and never exceeds the log end offset',
  'stable-offset': 'the last stable offset never exceeds the high watermark, or passes an open transaction',
  'enough-copies': 'committed records are fsynced on at least min.insync.replicas brokers',
  'complete-leader': 'a new leader has all committed records',
  'equal-prefix': 'all replicas have the same batches below their high watermarks',
  'kept-prefix': 'a running replica does not truncate committed records',
  'honest-bytes': 'every committed record was sent by a client, unchanged',
  'once-per-attempt': 'a batch is in the log at most once per attempt that may have succeeded',
  sequences: 'the sequences of an idempotent producer are contiguous in each partition',
  'sequence-known': 'an idempotent producer gets a sequence error only if an earlier batch was not acknowledged',
  'producer-ids': 'no two producers get the same id',
  'acked-is-committed': 'every acknowledged record is committed at the acknowledged offset',
  'acked-is-readable': 'at the end, every acknowledged record is read once, at its offset',
  'refused-is-absent': 'a rejected record is never in the log',
  'reads-committed': 'a consumer gets all committed batches and no others, each at its offset',
  'group-offsets': 'committed offsets of a group decrease only by a seek, and responses show only committed offsets',
  'one-owner':
    'a partition or active task never has two owners at once, and two copies of a task never share a process',
  'member-kept': 'a member of a consumer or streams group is fenced only after a timeout or a seek',
  'group-settles': 'without faults, every member gets its assignment, and every partition or task gets an owner',
  'member-errors': 'a member that follows the protocol gets only errors from which clients recover',
  'queue-delivers': 'a record of a queue is delivered until it is accepted, rejected or out of attempts',
  'queue-finished': 'a record of a queue is not delivered after a confirmed accept or reject',
  'queue-lock': 'a record of a queue is not delivered while a member has its lock',
  'queue-order':
    'a record of an ordered queue is delivered only between the outcome of the previous one with its key and the next one',
  'queue-attempts': 'the delivery count of a record grows after each confirmed release, and never exceeds the limit',
  'queue-delay':
    'a record of a queue is not delivered during its retry pause, before its not-before time or while the queue is paused',
  'dead-letters': 'the dead-letter topic gets all records that were rejected or are out of attempts, and no others',
  atomic: 'a transaction has the same result in all partitions and responses, and commits only if its producer asks',
  isolation: 'a consumer with read_committed gets all records of committed transactions, and no others',
  'exactly-once': 'a transactional program processes each input record exactly once, in order',
  fencing: 'a replaced producer neither writes nor commits, and no batch is written after the end of its transaction',
  'transactions-end': 'every transaction gets its markers, and then no longer holds back the last stable offset',
  'schema-ids': 'an id never names two schemas, and a version or a schema never has two ids',
  'schemas-found': 'every node finds an acknowledged schema until it is deleted, and not afterwards',
  'isr-alive': 'a fenced broker is never in an ISR that has other members',
  'one-image': 'all nodes have the same metadata up to the same offset, from records or a snapshot',
  'voter-majority': 'each election and commit of the quorum has a majority of the current voters',
  'voter-set': 'each node uses the newest voter set in its own log',
  'one-majority': 'while voters change, any two majorities have a voter in common',
  'directory-alone': 'a failed log directory takes only its own partitions offline',
  'move-complete': 'a log that has moved to another directory has all its fsynced batches',
  'moves-end': 'without faults, every move between directories ends in the requested directory',
  placement: 'new or balanced partitions have their replicas on different machines, and their leaders spread evenly',
  operations: 'acknowledged admin requests take effect, and failed requests return a specific error',
  'healthy-broker': 'a broker ends only because of an injected fault, and its log shows no bug',
  available: 'with one faulty node, the others still accept and return records and finish reassignments',
  'leaders-settle': 'while the nodes are only busy, none is degraded, fenced or isolated, and the controller stays',
  timestamps: 'no record is deleted too early or rejected for a right timestamp, and a lookup by timestamp finds it',
  compaction: 'consumers of a compacted topic get the newest record of each key, and reach the end',
  'committed-views': 'every in-sync replica gives a consumer with read_committed the same records and keys',
  'copy-whole': "a remote log names only objects that have its leader's batches, and only these batches leave a disk",
  'one-history': 'only committed batches are uploaded, and the remote log is a prefix of the log of every later leader',
  'retention-kept': 'the start of a tiered log passes only records that were deleted or are beyond its total retention',
  'objects-unchanged': 'no object is written again with other bytes, except a pack with zeros for a purged topic',
  'undelete-whole': 'an undeleted topic has all acknowledged records, and its group has its position',
  'store-settles': 'without faults, closed segments are uploaded, and no object outlives its retention or its topic',
  'cut-consistent':
    'a snapshot has each transaction completely or not at all, and no group ahead of its input or its output',
  'cut-complete': 'a snapshot has all that was acknowledged before its time, or was restored',
  'cut-restorable':
    'the object store has all objects of each of its snapshots, and a restore brings back exactly the chosen snapshot',
  'history-kept': 'a snapshot is deleted only when a later one is as old as the history is long',
  'one-writer':
    'a cluster whose disks are older than a snapshot neither writes nor deletes until it claims the object store',
  'mirror-prefix': "the committed records of a mirrored topic are a prefix of the source's, at the same offsets",
  'mirror-stops': 'a mirrored partition stops permanently only if its source has lost records, or may have',
  'mirror-advances': 'without faults, a copy that is behind gets further, also under a rate or a quota',
  'mirror-view':
    "a copy shows the source's committed records or table, also after an undelete, a restore or a reversal",
  'mirror-whole': 'a promotion that waits for the source loses no acknowledged record and no committed offset',
  'send-whole':
    'a resolved send of moldau/kafkajs, or without faults of kafkajs, is stored whole; once if idempotent, unless kafkajs meets a shutdown',
  'send-order': 'awaited sends are stored in order, also across restarts; so are all idempotent ones of moldau/kafkajs',
  'nothing-skipped': 'a group skips no record; with stock kafkajs under faults, none after its first commit',
  'group-stays': 'through planned changes, a group of kafkajs rebalances only for a new coordinator or new partitions',
  'members-sent-on': 'through planned changes, no consumer of kafkajs runs out of retries or loses its membership',
  'outlives-one-disk':
    'an acknowledged record or topic stays in the cluster when one disk is wiped or restored, unless no other disk had it',
  'set-aside': 'what a node has acknowledged alone, or had to give up after a late start, is still on its disk',
  'one-cluster':
    'a node whose settings name other nodes founds no second cluster, and no node serves alone beside a running majority',
  'stays-writable': 'machines that join or leave stop no writes, unless the cluster once had three of them together',
  'room-left': 'replicas that nobody has asked for leave a fifth of a disk free',
  'answered-soon': 'whatever other clients do, a well-behaved client gets a response within a second',
  'bounded-memory': 'whatever clients do, the memory for requests and responses stays near its limits',
  'quick-stop': 'a graceful shutdown does not wait for clients that do not read',
  progress: 'after all faults have ended, all operations finish'
} as const

export type Invariant = keyof typeof INVARIANTS

export class Violation extends Error {
  readonly invariant: Invariant
  constructor(invariant: Invariant, message: string) {
    super(`${invariant}: ${message}`)
    this.name = 'Violation'
    this.invariant = invariant
  }
}

export function demand(condition: boolean, invariant: Invariant, message: () => string): asserts condition {
  if (!condition) throw new Violation(invariant, message())
}

/** Any other error is a bug of a broker. */
export function violationOf(error: unknown): Violation {
  return error instanceof Violation ? error : new Violation('healthy-broker', String((error as Error)?.stack ?? error))
}
