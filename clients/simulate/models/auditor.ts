// A client that asks for the committed offsets of a group at arbitrary times, as monitoring tools do. Every returned
// offset must have been committed, and the returned offsets decrease only after a seek.

import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Courier } from '../world/courier.ts'
import { coordinatorOf } from './coordinator-link.ts'
import type { Group } from './group.ts'
import type { Load } from './load.ts'
import { Stoppable } from './stoppable.ts'

const OFFSET_FETCH_VERSION = 7
const RESPONSE_TIMEOUT_MS = 3000

export interface AuditorOptions {
  readonly courier: Courier
  readonly group: Group
  readonly load: Load
  readonly topic: string
  readonly partitions: number
  /** Returns true if the node is the coordinator of the group in the newest known epoch. */
  readonly isCoordinator: (nodeId: number) => boolean
}

export class Auditor extends Stoppable {
  readonly #o: AuditorOptions

  constructor(options: AuditorOptions) {
    super()
    this.#o = options
  }

  async run(): Promise<void> {
    const { courier, load } = this.#o
    const { clock, random } = courier.room
    while (!this.isStopping) {
      const isBusy = load.restMs(clock.monotonicMs()) === 0
      await pause(clock, isBusy ? 50 + random.below(900) : 3000)
      await this.#ask()
    }
    courier.close()
  }

  async #ask(): Promise<void> {
    const { courier, group, topic, partitions } = this.#o
    const nodeId = await coordinatorOf(courier, { kind: 'group', key: group.groupId }, RESPONSE_TIMEOUT_MS)
    if (nodeId === null) return
    const partitionIndexes = Array.from({ length: partitions }, (_, index) => index)
    const known = partitionIndexes.map(partition => group.known(partition))
    const request = { groupId: group.groupId, requireStable: false, topics: [{ name: topic, partitionIndexes }] }
    const answer = await courier.ask(nodeId, offsetFetch, OFFSET_FETCH_VERSION, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered' || answer.response.errorCode !== ErrorCode.NONE) return
    // Only the current coordinator is checked strictly. A former coordinator that was paused may return older offsets
    // until it notices that it has been replaced.
    const isPresent = this.#o.isCoordinator(nodeId)
    for (const { partitionIndex, errorCode, committedOffset } of answer.response.topics[0]?.partitions ?? []) {
      if (errorCode !== ErrorCode.NONE) continue
      const then = known[partitionIndex]!
      group.told(partitionIndex, isPresent ? then : { ...then, since: -1 }, committedOffset)
    }
  }
}
