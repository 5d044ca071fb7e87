// Runs the moves of replicas between the log directories of this broker (KIP-113); storage/catalog/future-log.ts moves
// the files. The controller records the target directory before the copy replaces the log. While the metadata may name
// the target of an unfinished move, the `-future` directory is kept, so that a restarted broker does not treat the
// replica as empty.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import type { Catalog } from '../../../storage/catalog/catalog.ts'
import { parseDirectoryName } from '../../../storage/catalog/directory/partition-names.ts'
import { dropFuture, FutureLog } from '../../../storage/catalog/future-log.ts'
import { Limiter } from '../../../storage/files/limiter.ts'
import { Turns } from '../../../storage/files/turns.ts'
import { ByteLimit } from '../../quotas/replication.ts'
import type { Partition } from '../partition/partition.ts'
import type { ReplicaDirectories, ReplicaDirectoriesOptions } from './directories.ts'

const RATE = 'replica.alter.log.dirs.io.max.bytes.per.second'
/** At shutdown, how long an interrupted move waits for the controller to record the replica's old directory again. */
const STOP_MS = 2000

/** Why a move ends early. 'cancelled': the replica stays or moves elsewhere. 'removed': the replica is deleted.
 *  'stopped': the broker stops. */
type Ending = 'cancelled' | 'removed' | 'stopped'

interface Move {
  readonly partition: Partition
  readonly target: Catalog
  /** Null while an earlier move of the partition is ending. */
  future: FutureLog | null
  ending: Ending | null
  /** Ends the current wait of the move. */
  wake: () => void
}

export interface FutureReplica extends TopicPartition {
  readonly member: Catalog
  readonly sizeInBytes: number
  readonly offsetLag: number
}

export class DirectoryMoves {
  readonly #o: ReplicaDirectoriesOptions
  readonly #directories: ReplicaDirectories
  /** The unfinished moves of each partition. Only the last can be active; the earlier moves are being cancelled. */
  readonly #moves = new Map<Partition, Move[]>()
  readonly #turns = new Turns()
  readonly #copies: Limiter
  /** Limits the combined byte rate of all moves. */
  readonly #limit: ByteLimit
  #isStopped = false

  constructor(o: ReplicaDirectoriesOptions, directories: ReplicaDirectories) {
    this.#o = o
    this.#directories = directories
    this.#limit = new ByteLimit(o.clock, o.config.get('alter.log.dirs.replication.quota.window.size.seconds') * 1000)
    this.#copies = new Limiter(
      Math.max(1, o.config.get('num.replica.alter.log.dirs.threads') ?? o.catalog.members.length)
    )
  }

  /** Starts moving the replica to `target`, and cancels any move to a different directory. If the replica is already in
   *  `target`, it stays there. */
  request(partition: Partition, target: Catalog): void {
    const earlier = this.#moves.get(partition) ?? []
    if (this.#isStopped || earlier.some(each => each.target === target && each.ending === null)) return
    this.#end(partition, 'cancelled')
    const move: Move = { partition, target, future: null, ending: null, wake: () => {} }
    this.#moves.set(partition, [...earlier, move])
    void this.#turns.run(`${partition}`, async () => {
      await this.#run(move)
      const moves = this.#moves.get(partition)
      moves?.shift()
      if (moves?.length === 0) this.#moves.delete(partition)
    })
  }

  /** Restarts the moves that were unfinished when the broker last stopped. Called once the metadata has the correct
   *  directory for every replica. */
  async resume(): Promise<void> {
    const { catalog, metadata, openPartition } = this.#o
    for (const member of catalog.online) {
      for (const name of [...member.futures.keys()]) {
        const found = parseDirectoryName(name) as TopicPartition
        const topic = metadata.image.topicsByName.get(found.topic)
        const partition = topic && openPartition(topic.topicId, found.partition)
        if (partition && !member.owns(partition.log) && !this.#moves.has(partition)) this.request(partition, member)
        // If the original log is lost, keep the copy as a stray directory, because the copy may hold the only remaining
        // records.
        else await dropFuture(member, found, topic && !partition ? 'stray' : 'delete')
      }
    }
  }

  *futures(): Generator<FutureReplica> {
    for (const { partition, target, future, ending } of [...this.#moves.values()].flat()) {
      if (ending !== null || target.owns(partition.log)) continue
      const { sizeInBytes, endOffset } = future?.copy ?? { sizeInBytes: 0, endOffset: partition.logStartOffset }
      yield { ...partition.topicPartition, member: target, sizeInBytes, offsetLag: partition.logEndOffset - endOffset }
    }
  }

  /** Called before the log of a partition is removed. Resolves when no move uses the log. */
  async forget(partition: Partition): Promise<void> {
    if (!this.#moves.has(partition)) return
    this.#end(partition, 'removed')
    await this.#turns.run(`${partition}`, () => Promise.resolve())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const partition of this.#moves.keys()) this.#end(partition, 'stopped')
    await this.#turns.settled()
  }

  #end(partition: Partition, ending: Ending): void {
    for (const move of this.#moves.get(partition) ?? []) {
      move.ending = ending
      move.wake()
    }
  }

  async #run(move: Move): Promise<void> {
    const { catalog, logger } = this.#o
    const { partition, target } = move
    const source = catalog.memberOf(partition.log)
    if (source === target || move.ending !== null) return
    const facts = { ...partition.topicPartition, from: source.directory, to: target.directory }
    const future = new FutureLog(partition.log, source, target)
    move.future = future
    logger.info(facts, 'replica-move-started')
    try {
      await future.create()
      await this.#inLane(move, () =>
        future.move(
          bytes => this.#pace(move, bytes),
          () => this.#announce(move)
        )
      )
      this.#directories.switching.delete(partition)
      logger.info(facts, 'replica-moved')
    } catch (error) {
      if (move.ending === null) logger.error({ ...facts, err: error }, 'replica-move-failed')
      else logger.info({ ...facts, why: move.ending }, 'replica-move-ended')
      move.ending ??= 'cancelled'
      const isRecorded = await this.#withdraw(move, source)
      // If the original log is unreadable, keep the copy as a stray directory: the copy may hold the only remaining
      // records.
      const fate = partition.log.isOffline || isFailure(error, 'ERR_LOG_CORRUPT') ? 'stray' : 'delete'
      if (!this.#isStopped) await dropFuture(target, partition.topicPartition, fate)
      // At shutdown, keep the copy's directory but empty it. A restart copies everything again anyway. And if Apache
      // Kafka were started on this directory, Kafka would accept a copied segment that ends in a partial batch.
      else if (isRecorded && fate === 'delete') await future.copy.clear().catch(() => {})
    }
  }

  async #announce(move: Move): Promise<void> {
    checkRunning(move)
    this.#directories.switching.set(move.partition, move.target)
    await unlessWoken(move, this.#report(move, move.target))
    checkRunning(move)
  }

  /** Undoes `#announce` by reporting the source directory again. Returns false if the metadata may still name the
   *  target directory. In that case, Apache Kafka started on these directories would replace the log with the copy. */
  async #withdraw(move: Move, source: Catalog): Promise<boolean> {
    const { metadata, clock } = this.#o
    const { partition } = move
    if (!this.#directories.switching.delete(partition)) return true
    const topic = metadata.image.topicsById.get(partition.topicId)
    if (topic && move.ending !== 'removed') this.#directories.review(topic, partition.topicPartition.partition)
    const answered = this.#report(move, source)
    while (move.ending === 'cancelled') if (await unlessWoken(move, answered)) return true
    if (move.ending === 'removed') return false
    const limit = clock.after(STOP_MS, () => move.wake())
    return await unlessWoken(move, answered).finally(() => limit.cancel())
  }

  #report({ partition }: Move, { directoryId }: Catalog): Promise<void> {
    return this.#directories.reports.report(partition.topicId, partition.topicPartition.partition, directoryId)
  }

  /** Runs `work` within the limit on concurrent moves. Rejects at once if the move ends while it is queued. */
  #inLane(move: Move, work: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      checkRunning(move)
      move.wake = () => reject(ended())
      const begin = async (): Promise<void> => {
        checkRunning(move)
        move.wake = () => {}
        await work()
      }
      this.#copies.run(begin).then(resolve, reject)
    })
  }

  #pace(move: Move, bytes: number): Promise<void> {
    const rateNow = (): number => {
      checkRunning(move)
      return Number(this.#o.config.throttles.get(RATE) ?? Number.POSITIVE_INFINITY)
    }
    return this.#limit.pace(bytes, rateNow, timeUp => unlessWoken(move, timeUp))
  }
}

/** Returns false if the move was woken before `awaited` resolved. */
function unlessWoken(move: Move, awaited: Promise<void>): Promise<boolean> {
  return new Promise(resolve => {
    move.wake = () => resolve(false)
    void awaited.then(() => resolve(true))
  })
}

function checkRunning(move: Move): void {
  if (move.ending !== null) throw ended()
}

function ended(): MoldauError {
  return new MoldauError('ERR_CLOSED', 'the move has ended')
}
