// Keeps the ids of a deleted topic from being given again. A setting of the cluster outlives the topic, and has the
// topic's id and the range of its new ids. Any other topic of the registry begins above that range.

import { ResourceType } from '../../../../protocol/constants.ts'
import { ignoreFailure, MoldauError } from '../../../../protocol/failure.ts'
import { describeConfigs } from '../../../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { sharedRuns } from '../../../runtime/waiting.ts'
import type { Reading } from '../registry/reading.ts'
import type { Brokers } from './brokers.ts'
import type { TopicReader } from './reader.ts'

const SETTING = 'moldau.schema.registry.id.range'
const CLUSTER = { resourceType: ResourceType.BROKER, resourceName: '' }
/** ConfigOperation.SET, whose module would load the controller into this thread. */
const SET = 0
const STEP = 10_000
/** After this long, a change of the setting that has failed or was overwritten is made again. */
const RECHECK_MS = 60_000

/** Half a step ahead, so that ids are covered while there is no controller. */
function endFor({ state }: Reading): number {
  const highest = state.highestIdOfAll
  return highest === 0 ? 0 : Math.ceil(highest / STEP + 0.5) * STEP
}

export class IdRange {
  readonly #brokers: Brokers
  readonly #reader: TopicReader
  readonly #clock: Clock
  readonly #checked = new WeakMap<Reading, { readonly floor: number; readonly end: number; readonly atMs: number }>()

  constructor(brokers: Brokers, reader: TopicReader, clock: Clock) {
    this.#brokers = brokers
    this.#reader = reader
    this.#clock = clock
  }

  /** The highest id that an earlier topic may have given. Known after `update`. */
  floorOf(reading: Reading): number {
    return this.#checked.get(reading)?.floor ?? 0
  }

  /** Lets the range cover the ids that were read. Rejects with a MoldauError if the floor cannot be found. */
  readonly update = sharedRuns(async (): Promise<void> => {
    const { reading } = this.#reader
    const end = endFor(reading)
    const atMs = this.#clock.monotonicMs()
    const last = this.#checked.get(reading)
    if (reading.topicId === null || (last && end <= last.end && atMs - last.atMs < RECHECK_MS)) return
    const [topicId, storedFloor = 0, storedEnd = 0] = (await this.#stored(reading)).split(':')
    const isOwn = topicId === reading.topicId
    const floor = Number(isOwn ? storedFloor : storedEnd)
    if (end > (isOwn ? Number(storedEnd) : 0)) await this.#store(`${reading.topicId}:${floor}:${Math.max(floor, end)}`)
    this.#checked.set(reading, { floor, end, atMs })
  })

  async #stored({ topicId }: Reading): Promise<string> {
    const brokers = this.#brokers
    // A node that knows the topic also knows what was set before it was created.
    if ((await brokers.replicas())?.topicId !== topicId)
      throw new MoldauError('ERR_NOT_LEADER', `this node does not know topic ${brokers.topic} yet`)
    const resources = [{ ...CLUSTER, configurationKeys: [SETTING] }]
    const { results } = await brokers.link(brokers.own, 'ask').send(describeConfigs, 4, { resources })
    const value = results[0]?.configs[0]?.value ?? ''
    // A controller that does not know the setting takes any value.
    return /^[^:]+:\d+:\d+$/.test(value) ? value : ''
  }

  /** A failure is ignored, because producers must be able to register without a controller. */
  async #store(value: string): Promise<void> {
    const resources = [{ ...CLUSTER, configs: [{ name: SETTING, configOperation: SET, value }] }]
    const link = this.#brokers.link(this.#brokers.own, 'set-range')
    await link.send(incrementalAlterConfigs, 1, { resources, validateOnly: false }).catch(ignoreFailure)
  }
}
