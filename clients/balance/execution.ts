// Carries out planned moves: begins their reassignments a few at a time, and elects the planned leaders afterwards.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { electPreferred, reassign, reassignmentsOf } from '../remote/reassignments.ts'
import { addedBy, bytesToCopy, type Move, nameOf } from './layout.ts'
import { storePartitions } from './run-state.ts'
import { nextMoves } from './schedule.ts'
import { type ClusterAccess, disksOf } from './survey.ts'

export interface MoveProgress {
  readonly moves: number
  readonly finishedMoves: number
  readonly bytes: number
  readonly copiedBytes: number
  /** Brokers that should receive a replica and do not respond. */
  readonly missing: readonly BrokerId[]
}

/** How long after the end of a reassignment the metadata may still show other replicas or another leader. */
const SETTLE_MS = 10_000

export class Execution {
  readonly finished: Move[] = []
  /** Finished moves whose planned leader could not be elected. */
  readonly notElected: Move[] = []
  readonly #access: ClusterAccess
  readonly #moves: readonly Move[]
  readonly #waiting: Set<Move>
  /** The running moves, each with the time at which its reassignment was first seen to have ended. */
  readonly #running = new Map<Move, number | null>()
  #resumed: readonly Move[]

  /** `resumed` are those of the moves whose partitions an earlier run is already moving. */
  constructor(access: ClusterAccess, moves: readonly Move[], resumed: readonly Move[]) {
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

  /** Begins the moves for which there is room, and finishes those whose replicas are in sync. */
  async advance(rate: number): Promise<void> {
    const { remote } = this.#access
    const next = [...this.#resumed, ...nextMoves(this.#waiting, this.running, rate)]
    this.#resumed = []
    for (const move of next) {
      this.#waiting.delete(move)
      this.#running.set(move, null)
    }
    if (next.length > 0) await storePartitions(remote, this.running)
    await reassign(remote, next)
    const unfinished = new Set((await reassignmentsOf(remote)).map(nameOf))
    const ended = this.running.filter(move => !unfinished.has(nameOf(move)))
    if (ended.length > 0) await this.#finish(ended)
  }

  async #finish(ended: readonly Move[]): Promise<void> {
    const { remote, clock } = this.#access
    const { topics } = await remote.persist(() => remote.metadata([...new Set(ended.map(each => each.topic))]))
    const toElect: Move[] = []
    for (const move of ended) {
      const endedMs = this.#running.get(move) ?? clock.monotonicMs()
      this.#running.set(move, endedMs)
      const isLate = clock.monotonicMs() - endedMs > SETTLE_MS
      const topic = topics.find(each => each.name === move.topic)
      const found = topic?.partitions.find(each => each.partitionIndex === move.partition)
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
    await electPreferred(remote, toElect)
  }

  async progress(): Promise<MoveProgress> {
    const receivers = [...new Set(this.running.flatMap(addedBy))]
    const received = await Promise.all(receivers.map(id => this.#receivedBy(id)))
    return {
      moves: this.#moves.length,
      finishedMoves: this.finished.length,
      bytes: bytesToCopy(this.#moves),
      copiedBytes: received.reduce((sum: number, each) => sum + (each ?? 0), bytesToCopy(this.finished)),
      missing: receivers.filter((_, index) => received[index] === null)
    }
  }

  /** The bytes of the running moves that a broker has; null if it does not respond. */
  async #receivedBy(id: BrokerId): Promise<number | null> {
    const moves = this.running.filter(move => addedBy(move).includes(id))
    const planned = new Map(moves.map(move => [nameOf(move), move.bytes]))
    try {
      const { replicas } = await disksOf(this.#access.remote, id, moves)
      return replicas.reduce((sum, each) => sum + Math.min(each.bytes, planned.get(nameOf(each)) ?? 0), 0)
    } catch (error) {
      if (isFailure(error)) return null
      throw error
    }
  }
}
