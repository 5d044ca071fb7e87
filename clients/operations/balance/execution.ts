// Carries out planned moves: begins their reassignments a few at a time, and elects the planned leaders afterwards.
import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure, MoldauError } from '../../../protocol/failure.ts'
import { addedBy, nextMoves } from '../../../protocol/move-schedule.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { reassign, reassignmentsOf, requestElections } from '../requests/reassignments.ts'
import { bytesToCopy, type Move, nameOf } from './layout.ts'
import { addPartitions, removePartitions } from './run-state.ts'
import { type ClusterAccess, disksOf } from './survey.ts'

export interface MoveProgress {
  readonly moves: number
  readonly finishedMoves: number
  readonly bytes: number
  readonly copiedBytes: number
  /** Unresponsive brokers that a move is waiting for. */
  readonly missing: readonly BrokerId[]
}

/** The metadata may still show stale replicas or a stale leader for this long after a reassignment has ended. */
const SETTLE_MS = 10_000

type Metadata = Awaited<ReturnType<ClusterAccess['remote']['metadata']>>

function partitionOf({ topic, partition }: Move, topics: Metadata['topics']) {
  return topics.find(each => each.name === topic)?.partitions.find(each => each.partitionIndex === partition)
}

export class Execution {
  readonly finished: Move[] = []
  /** Finished moves whose planned leader could not be elected. */
  readonly notElected: Move[] = []
  /** Whether a move was left out, because its partition no longer had the replicas that the plan assumed. */
  hasSkipped = false
  readonly #access: ClusterAccess
  readonly #moves: readonly Move[]
  readonly #waiting: Set<Move>
  /** The running moves, each with the time at which its reassignment was first seen to have ended. */
  readonly #running = new Map<Move, number | null>()
  readonly #isPlanned: boolean
  #resumed: readonly Move[]

  /** `resumed` is the subset of `moves` that an earlier run has already started. `isPlanned` is false if the user has
   *  chosen the replicas or their number. */
  constructor(access: ClusterAccess, moves: readonly Move[], resumed: readonly Move[], isPlanned: boolean) {
    this.#isPlanned = isPlanned
    this.#access = access
    this.#moves = moves
    this.#resumed = resumed
    this.#waiting = new Set(moves.filter(each => !resumed.includes(each)))
    for (const move of resumed) this.#running.set(move, null)
  }

  get running(): readonly Move[] {
    return [...this.#running.keys()]
  }

  get isDone(): boolean {
    return this.#waiting.size === 0 && this.#running.size === 0
  }

  /** Starts as many waiting moves as the schedule allows, and finishes the moves whose replicas are in sync. `stored`
   *  is the current value of moldau.balance.partitions. */
  async advance(rate: number, stored: readonly string[]): Promise<void> {
    const { remote } = this.#access
    const next = [...this.#resumed, ...(await this.#takeWaiting(rate))]
    this.#resumed = []
    for (const move of next) this.#running.set(move, null)
    const unlisted = this.running.filter(move => next.includes(move) || !stored.includes(nameOf(move)))
    await addPartitions(remote, unlisted.map(nameOf))
    await reassign(remote, next, { isPlanned: this.#isPlanned })
    const unfinished = new Set((await reassignmentsOf(remote)).map(nameOf))
    const ended = this.running.filter(move => !unfinished.has(nameOf(move)))
    if (ended.length > 0) await this.#finish(ended)
  }

  /** Returns the moves to start now. A move is skipped if its partition's replicas have changed since the planning,
   *  because the stale move could remove replicas. */
  async #takeWaiting(rate: number): Promise<readonly Move[]> {
    const due = nextMoves(this.#waiting, this.running, rate)
    if (due.length === 0) return due
    const { topics } = await this.#metadataOf(due)
    for (const move of due) this.#waiting.delete(move)
    const valid = due.filter(move => `${partitionOf(move, topics)?.replicaNodes}` === `${move.from}`)
    if (valid.length < due.length) this.hasSkipped = true
    return valid
  }

  #metadataOf(moves: readonly Move[]): Promise<Metadata> {
    const { remote } = this.#access
    return remote.persist(() => remote.metadata([...new Set(moves.map(each => each.topic))]))
  }

  async #finish(ended: readonly Move[]): Promise<void> {
    const { remote, clock } = this.#access
    const { topics } = await this.#metadataOf(ended)
    const toElect: Move[] = []
    for (const move of ended) {
      const endedMs = this.#running.get(move) ?? clock.monotonicMs()
      this.#running.set(move, endedMs)
      const isLate = clock.monotonicMs() - endedMs > SETTLE_MS
      const topic = topics.find(each => each.name === move.topic)
      const found = partitionOf(move, topics)
      if (topic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.#running.delete(move)
      else if (`${found?.replicaNodes}` !== `${move.to}`) {
        if (isLate)
          throw new MoldauError(
            'ERR_REQUEST_FAILED',
            `another tool has changed or cancelled the move of partition ${nameOf(move)}`
          )
      } else if (found?.leaderId === move.to[0] || isLate) {
        if (found?.leaderId !== move.to[0]) this.notElected.push(move)
        this.finished.push(move)
        this.#running.delete(move)
      } else toElect.push(move)
    }
    await requestElections(remote, 'preferred', toElect)
    await removePartitions(remote, ended.filter(move => !this.#running.has(move)).map(nameOf))
  }

  async progress(): Promise<MoveProgress> {
    const receivers = [...new Set(this.running.flatMap(addedBy))]
    const received = await Promise.all(receivers.map(id => this.#receivedBy(id)))
    const silent = receivers.filter((_, index) => received[index] === null)
    return {
      moves: this.#moves.length,
      finishedMoves: this.finished.length,
      bytes: bytesToCopy(this.#moves),
      copiedBytes: received.reduce((sum: number, each) => sum + (each ?? 0), bytesToCopy(this.finished)),
      missing: [...new Set([...silent, ...(await this.#awaitedReplicas())])]
    }
  }

  /** Returns the stopped brokers that are target replicas of a fully copied move. These brokers block the move, because
   *  the controller does not complete a move that would leave too few in-sync replicas, or add a third beside them. */
  async #awaitedReplicas(): Promise<readonly BrokerId[]> {
    const { brokers, topics } = await this.#metadataOf(this.running)
    const copied = this.running.filter(move => {
      const { replicaNodes = [], isrNodes = [] } = partitionOf(move, topics) ?? {}
      const isChanging = replicaNodes.length > Math.min(move.from.length, move.to.length)
      return isChanging && addedBy(move).every(id => isrNodes.includes(id))
    })
    return copied.flatMap(move => move.to).filter(id => !brokers.some(each => each.nodeId === id))
  }

  /** Returns how many bytes the running moves have copied to this broker, or null if the broker does not respond. */
  async #receivedBy(id: BrokerId): Promise<number | null> {
    const moves = this.running.filter(move => addedBy(move).includes(id))
    const planned = new Map(moves.map(move => [nameOf(move), move.bytes]))
    const disks = await disksOf(this.#access.remote, id, moves).catch(ignoreFailure)
    return disks?.replicas.reduce((sum, each) => sum + Math.min(each.bytes, planned.get(nameOf(each)) ?? 0), 0) ?? null
  }
}
