// An admin client that throttles a topic's replication and the moves between log directories. The rate alternates
// between a value below the produce rate, at which moves cannot catch up, and a value at which they can finish.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { incrementalAlterConfigs } from '../../../../protocol/messages/incremental-alter-configs.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { checkOperation } from '../../checkers/operations.ts'
import type { Courier } from '../../world/courier.ts'
import { askUntil } from '../delivery.ts'
import { Stoppable } from '../stoppable.ts'

const RESOURCE = { topic: 2, broker: 4 }
const SET = 0
const REPLICAS = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas']
const RATES = [
  'leader.replication.throttled.rate',
  'follower.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second'
]
/** The low rate is less than one large batch a second. */
const BYTES_PER_SECOND = { low: 300, high: 100_000 }

export class Throttler extends Stoppable {
  readonly #courier: Courier
  readonly #topic: string

  constructor(courier: Courier, topic: string) {
    super()
    this.#courier = courier
    this.#topic = topic
  }

  /** Ends with the high rate, so the last moves must finish under a throttle too. */
  async run(): Promise<void> {
    const { clock, random } = this.#courier.room
    await this.#set(RESOURCE.topic, this.#topic, REPLICAS, '*')
    while (!this.isStopping) {
      for (const rate of Object.values(BYTES_PER_SECOND)) {
        await this.#set(RESOURCE.broker, '', RATES, String(rate))
        await pause(clock, 2000 + random.below(5000))
      }
    }
  }

  #set(resourceType: number, resourceName: string, names: readonly string[], value: string): Promise<void> {
    const configs = names.map(name => ({ name, configOperation: SET, value }))
    const request = { resources: [{ resourceType, resourceName, configs }], validateOnly: false }
    return askUntil(this.#courier, incrementalAlterConfigs, 1, request, ({ responses }) => {
      for (const { errorCode } of responses) checkOperation('IncrementalAlterConfigs', errorCode)
      return responses[0]?.errorCode === ErrorCode.NONE
    })
  }
}
