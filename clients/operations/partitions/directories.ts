// The log directories of brokers, and moves of replicas between the directories of one broker (KIP-113).

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { byName, flattenNamed } from '../../cluster/by-topic.ts'
import { type Requests, ResponseError, throwIfError } from '../requests/remote.ts'
import { keyOf } from '../requests/topics.ts'

export interface StoredReplica extends TopicPartition {
  readonly bytes: number
  /** True for the copy that a move is making. */
  readonly isFuture: boolean
}

export interface Directory {
  readonly broker: BrokerId
  readonly path: string
  readonly state: 'online' | 'cordoned' | 'offline'
  /** Null if the broker does not know it. */
  readonly freeBytes: number | null
  /** The part of the free space that a restore may use. Null if the broker does not report it. */
  readonly spareBytes: number | null
  /** The size of soft-deleted topics, which are not among the replicas. */
  readonly deletedBytes: number
  /** Equal for the directories of a machine that share a file system. Empty if it is unknown. */
  readonly device: string
  readonly replicas: readonly StoredReplica[]
}

export interface DirectoryMove extends TopicPartition {
  readonly from: string
  readonly to: string
  readonly bytes: number
}

export interface MoveState {
  readonly finished: readonly DirectoryMove[]
  readonly running: readonly DirectoryMove[]
  /** The broker has given these moves up, or somebody has cancelled them. */
  readonly failed: readonly DirectoryMove[]
  readonly copiedBytes: number
}

const REFUSALS: Readonly<Record<number, string>> = {
  [ErrorCode.KAFKA_STORAGE_ERROR]: 'the directory is full or offline',
  [ErrorCode.INVALID_REPLICA_ASSIGNMENT]: 'the directory is in cordoned.log.dirs',
  [ErrorCode.INVALID_TOPIC_EXCEPTION]: 'the name of the topic is too long for the directory of the copy',
  [ErrorCode.REPLICA_NOT_AVAILABLE]: 'the broker has no replica of it'
}

export async function directoriesOf(remote: Requests, broker: BrokerId): Promise<readonly Directory[]> {
  const request = { topics: null, includeDevices: true }
  const { errorCode, results } = await remote.to(broker, describeLogDirs, request, { timeoutMs: 5000 })
  throwIfError(errorCode, `broker ${broker}`, null, 'DESCRIBE')
  return results.map(each => ({
    broker,
    path: each.logDir,
    state: each.errorCode !== ErrorCode.NONE ? 'offline' : each.isCordoned ? 'cordoned' : 'online',
    freeBytes: each.usableBytes < 0 ? null : each.usableBytes,
    spareBytes: each.spareBytes < 0 ? null : each.spareBytes,
    deletedBytes: each.deletedBytes,
    device: each.device,
    replicas: flattenNamed(each.topics)
      .map(({ topic, partition, partitionSize: bytes, isFutureKey: isFuture }) => ({
        topic,
        partition,
        bytes,
        isFuture
      }))
      .sort((a, b) => a.topic.localeCompare(b.topic, 'en') || a.partition - b.partition)
  }))
}

/** The path is one on the broker's machine, so it is compared as a text. Only the kind of slash and one at the end
 *  do not count. */
export function directoryNamed(directories: readonly Directory[], path: string): Directory {
  const plain = (text: string): string => text.replaceAll('\\', '/').replace(/\/$/, '')
  const found = directories.find(each => plain(each.path) === plain(path))
  if (found !== undefined) return found
  const paths = directories.map(each => each.path).join(', ')
  const message = `broker ${directories[0]?.broker} has no log directory ${path}; it has ${paths}`
  throw new MoldauError('ERR_UNKNOWN_NAME', message)
}

/** Returns the moves that put the chosen replicas into `target`. A replica that is in `target` and is being copied to
 *  another directory gets a move from `target` to `target`, which cancels that copy. */
export function planDirectoryMoves(
  directories: readonly Directory[],
  target: Directory,
  isChosen: (replica: TopicPartition, directory: Directory) => boolean
): readonly DirectoryMove[] {
  const copied = new Set(directories.flatMap(each => each.replicas.filter(replica => replica.isFuture).map(keyOf)))
  return directories.flatMap(source =>
    source.replicas
      .filter(each => !each.isFuture && isChosen(each, source) && (source !== target || copied.has(keyOf(each))))
      .map(({ topic, partition, bytes }) => ({ topic, partition, from: source.path, to: target.path, bytes }))
  )
}

/** Returns a line for each move that the broker refuses. It makes the others by itself, whatever the caller does. */
export async function beginDirectoryMoves(
  remote: Requests,
  broker: BrokerId,
  moves: readonly DirectoryMove[]
): Promise<ReadonlyMap<string, string>> {
  const dirs = [...groupedBy(moves, each => each.to)].map(([path, list]) => ({
    path,
    topics: byName(list, each => each.partition)
  }))
  const { results } = await remote.persist(() => remote.to(broker, alterReplicaLogDirs, { dirs }))
  const refusals = new Map<string, string>()
  for (const { topicName: topic, partitions } of results) {
    for (const { partitionIndex: partition, errorCode } of partitions) {
      if (errorCode === ErrorCode.NONE) continue
      const error = new ResponseError(errorCode, `partition ${topic}:${partition}`, REFUSALS[errorCode], 'ALTER')
      if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) throw error
      refusals.set(keyOf({ topic, partition }), error.message)
    }
  }
  return refusals
}

export function stateOfMoves(directories: readonly Directory[], moves: readonly DirectoryMove[]): MoveState {
  const stored = new Map(directories.map(each => [each.path, new Map(each.replicas.map(at => [keyOf(at), at]))]))
  const atTarget = (move: DirectoryMove): StoredReplica | undefined => stored.get(move.to)?.get(keyOf(move))
  return {
    finished: moves.filter(each => atTarget(each)?.isFuture === false),
    running: moves.filter(each => atTarget(each)?.isFuture === true),
    failed: moves.filter(each => atTarget(each) === undefined),
    copiedBytes: moves.reduce((sum, each) => sum + Math.min(each.bytes, atTarget(each)?.bytes ?? 0), 0)
  }
}
