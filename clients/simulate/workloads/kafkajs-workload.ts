// An application with the real kafkajs, and an administrator who makes planned changes meanwhile. At the end the
// application's topics are read back.
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { ApplicationHistory, type Logs } from '../checkers/application.ts'
import { demandSoon } from '../checkers/groups/settled.ts'
import { committedBatchesOf, fetchCommitted } from '../models/committed-reader.ts'
import { Application, GROUP, type Library } from '../models/kafkajs/application.ts'
import { PlannedChanges, type PlannedChangesOptions } from '../models/kafkajs/planned-changes.ts'
import { Transfers } from '../models/kafkajs/transfers.ts'
import type { Statistics } from '../world/statistics.ts'

export interface KafkajsWorkloadOptions extends Omit<PlannedChangesOptions, 'application' | 'history'> {
  readonly library: Library
  readonly rest: number
  readonly isCoordinator: (groupId: string, nodeId: number) => boolean
  readonly onFailed: (error: unknown) => void
}

const POLL_MS = 100
/** The time in which brokers learn of new topics. */
const READY_MS = 1000

export class KafkajsWorkload {
  readonly counts: readonly Partial<Statistics>[]
  readonly #o: KafkajsWorkloadOptions
  readonly #history: ApplicationHistory
  readonly #application: Application
  readonly #changes: PlannedChanges
  /** Null with stock kafkajs, which does not keep such transactions whole. */
  readonly #transfers: Transfers | null
  #coordinator: number | undefined

  constructor(options: KafkajsWorkloadOptions) {
    this.#o = options
    const history = new ApplicationHistory({
      isPlanned: options.cluster.isPlanned,
      isMended: options.library !== 'kafkajs'
    })
    this.#history = history
    this.#application = new Application({ ...options, room: options.courier.room, history })
    this.#changes = new PlannedChanges({ ...options, application: this.#application, history })
    const { library, courier, rest } = options
    this.#transfers = library === 'kafkajs' ? null : new Transfers(this.#application.client('transfers'), courier, rest)
    this.counts = [this.#application, this.#changes, this.#transfers].map(each => each?.counts ?? {})
  }

  async run(): Promise<void> {
    const { courier, onFailed } = this.#o
    const { clock } = courier.room
    await this.#changes.createTopics()
    await pause(clock, READY_MS)
    this.#application.consume()
    while (this.#history.isLossless && !this.#application.isReading) await pause(clock, POLL_MS)
    this.#history.allowJoinsUntil(clock.monotonicMs())
    const producing = this.#application.produce().catch(onFailed)
    const transferring = this.#transfers?.run(onFailed)
    await this.#changes.run()
    this.#transfers?.stop()
    this.#application.stop()
    if (this.#history.isLossless) await Promise.all([producing, transferring, ...this.#changes.sends])
  }

  stop(): void {
    this.#changes.stop()
  }

  /** Called after each event. kafkajs finds a new coordinator only by joining again. */
  lookAtCoordinator(): void {
    const { courier, isCoordinator } = this.#o
    if (this.#coordinator === undefined ? !this.#application.isReading : isCoordinator(GROUP, this.#coordinator)) return
    if (this.#coordinator !== undefined) this.#history.coordinatorMoved(courier.room.clock.monotonicMs())
    this.#coordinator = [...courier.room.bootstrap.keys()].find(nodeId => isCoordinator(GROUP, nodeId))
  }

  async verify(): Promise<void> {
    const { courier } = this.#o
    const history = this.#history
    if (!history.isLossless) history.close()
    const logs = await this.#readLogs()
    history.checkSends(logs)
    await this.#transfers?.verify(logs)
    if (history.isLossless) await demandSoon(courier.room.clock, 'nothing-skipped', () => history.unread(logs))
    history.checkReads(logs)
  }

  async #readLogs(): Promise<Logs> {
    const partitions = [...this.#changes.sizes].flatMap(([topic, length]) =>
      Array.from({ length }, (_, partition) => ({ topic, partition }))
    )
    const logs = new Map<string, Map<Offset, string>>()
    for (const { topic, partition } of partitions) logs.set(`${topic}-${partition}`, await this.#read(topic, partition))
    return logs
  }

  async #read(topic: string, partition: number): Promise<Map<Offset, string>> {
    const values = new Map<Offset, string>()
    for (let position = 0; ;) {
      const fetched = await fetchCommitted(this.#o.courier, { topic, partition }, position, POLL_MS)
      for (const { next, isDelivered, records } of committedBatchesOf(fetched)) {
        for (const { offset, value, timestamp } of isDelivered ? records : []) {
          values.set(offset, this.#history.nameOf(String(value), timestamp))
        }
        position = next
      }
      if (position >= fetched.highWatermark) return values
    }
  }
}
