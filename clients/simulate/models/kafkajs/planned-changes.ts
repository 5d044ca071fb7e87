// An administrator who makes one planned change after the other, each in a cluster that is whole: restarts, elections,
// reassignments and added partitions.

import { ignoreFailure } from '../../../../protocol/failure.ts'
import type { BrokerId, TopicPartition } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { reassign, requestElections } from '../../../operations/requests/reassignments.ts'
import { type ApplicationHistory, REBALANCE_MS } from '../../checkers/application.ts'
import type { Courier } from '../../world/courier.ts'
import { EPOCH_MS } from '../../world/process.ts'
import type { Dice } from '../../world/random.ts'
import { requestsOf } from '../admin/balancer.ts'
import { addPartitions, createOwnTopic } from '../delivery.ts'
import { Stoppable } from '../stoppable.ts'
import { type Application, AUDIT, ORDERS, QUIET } from './application.ts'

export interface ClusterControl {
  /** True if the run has no faults, and the cluster can do without one broker. */
  readonly isPlanned: boolean
  isWhole(): boolean
  restart(nodeId: BrokerId, downMs: number): void
}

export interface PlannedChangesOptions {
  readonly courier: Courier
  readonly dice: Dice
  readonly cluster: ClusterControl
  readonly replicationFactor: number
  readonly application: Application
  readonly history: ApplicationHistory
}

const MOST_PARTITIONS = 20
const POLL_MS = 100
/** The shortest is about the start of a process, and the longest is more than kafkajs's retries last. */
const DOWN_MS = [300, 1000, 4000, 20_000]
/** The services send more often around a change, so that requests are in flight at its decisive moments. */
const AT_A_CHANGE = [0, 50, 50, 300].map(ms => ({ ms, speed: 80 }))
const THROUGH_A_STOP = { ms: 4500, speed: 10 }

export class PlannedChanges extends Stoppable {
  readonly counts = { plannedChanges: 0 }
  /** The number of partitions of each topic. */
  readonly sizes = new Map([
    [ORDERS, 4],
    [AUDIT, 3],
    [QUIET, 8]
  ])
  readonly sends: Promise<void>[] = []
  readonly #o: PlannedChangesOptions
  readonly #brokers: readonly BrokerId[]
  #quietSends = 0

  constructor(options: PlannedChangesOptions) {
    super()
    this.#o = options
    this.#brokers = [...options.courier.room.bootstrap.keys()]
  }

  async createTopics(): Promise<void> {
    for (const [topic, size] of this.sizes) await createOwnTopic(this.#o.courier, topic, {}, size)
  }

  async run(): Promise<void> {
    const { courier, dice, cluster, application, history } = this.#o
    const { clock } = courier.room
    for (;;) {
      await pause(clock, dice.between(POLL_MS, 5000))
      while (cluster.isPlanned && !cluster.isWhole()) await pause(clock, POLL_MS)
      history.endedStops = history.begunStops
      if (this.isStopping) return
      await application.hurry(dice.pick(AT_A_CHANGE))
      await this.#change().catch(ignoreFailure)
      await pause(clock, dice.below(1500))
      await this.#sendOnce(QUIET, this.#quietSends++ % this.sizes.get(QUIET)!)
    }
  }

  async #change(): Promise<void> {
    const { dice, cluster } = this.#o
    const choice = dice.below(10)
    // A run with faults has its own restarts.
    if (choice < 4 && cluster.isPlanned) {
      if (!dice.isOneIn(4)) await this.#o.application.hurry(THROUGH_A_STOP)
      const nodeId = dice.pick(this.#brokers)
      const downMs = dice.pick(DOWN_MS)
      this.#note(`a stop of broker ${nodeId} for ${downMs} ms`)
      this.#o.history.begunStops++
      cluster.restart(nodeId, downMs)
    } else if (choice < 6) await this.#electAll()
    else if (choice < 9) await this.#move()
    else await this.#addPartitions(dice.pick([ORDERS, QUIET]))
  }

  async #partitions(): Promise<TopicPartition[]> {
    const { topics } = await requestsOf(this.#o.courier).metadata(null)
    return topics
      .filter(({ name, isInternal }) => this.sizes.has(name!) || (isInternal && this.#o.cluster.isPlanned))
      .flatMap(({ name, partitions }) => partitions.map(each => ({ topic: name!, partition: each.partitionIndex })))
  }

  async #electAll(): Promise<void> {
    this.#note('an election of the preferred leaders')
    await requestElections(requestsOf(this.#o.courier), 'preferred', await this.#partitions())
  }

  /** Gives some partitions other replicas or another order of them. In a cluster with no spare broker, a partition leaves
   *  a broker only by having fewer replicas, which it gets back before a restart would take it below its minimum. */
  async #move(): Promise<void> {
    const { courier, dice, cluster, replicationFactor } = this.#o
    const remote = requestsOf(courier)
    const chosen = (await this.#partitions()).filter(() => dice.isOneIn(3))
    const mayShrink = cluster.isPlanned && replicationFactor === this.#brokers.length && dice.isOneIn(2)
    for (const length of mayShrink ? [replicationFactor - 1, replicationFactor] : [replicationFactor]) {
      const moves = chosen.map(each => {
        const left = [...this.#brokers]
        return { ...each, to: Array.from({ length }, () => left.splice(dice.below(left.length), 1)[0]!) }
      })
      this.#note(`a move to ${length} replicas`)
      await reassign(remote, moves)
      await requestElections(remote, 'preferred', chosen)
      if (length < replicationFactor) await pause(courier.room.clock, dice.between(POLL_MS, 6000))
    }
  }

  /** Each member gets one of the two new partitions. A member that got none would learn of them with its next metadata,
   *  and join again at a time that no broker decides. */
  async #addPartitions(topic: string): Promise<void> {
    const { courier, history } = this.#o
    const { clock } = courier.room
    const size = this.sizes.get(topic)! + 2
    if (size > MOST_PARTITIONS) return
    this.#note(`new partitions of ${topic}`)
    history.allowJoinsUntil(clock.monotonicMs() + REBALANCE_MS)
    await addPartitions(courier, topic, size)
    this.sizes.set(topic, size)
    // kafkajs drops a record for a partition that its metadata lacks, so every broker must know them.
    await pause(clock, 1000)
    await this.#sendOnce(topic, size - 1)
  }

  /** Under faults a send can take minutes. */
  async #sendOnce(topic: string, partition: number): Promise<void> {
    const sent = this.#o.application.sendOnce(topic, partition)
    this.sends.push(sent)
    if (this.#o.cluster.isPlanned) await sent
  }

  #note(change: string): void {
    this.counts.plannedChanges++
    this.#o.history.lastChange = `${change} at ${(this.#o.courier.room.clock.nowMs() - EPOCH_MS) / 1000} s`
  }
}
