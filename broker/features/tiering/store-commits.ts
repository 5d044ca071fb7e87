// Sends this broker's changes of the store's state to the controller. One request is under way at a time, and takes the
// changes that have gathered in the meantime.

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { OF_CLUSTER, storeEntry } from '../../../replication/metadata/store-state.ts'
import type { ControllerChannel } from '../../controller/controller-channel.ts'
import { whenShown } from '../../controller/shown.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { StoreChange, StoreState } from './ports.ts'

export interface StoreCommitsOptions {
  readonly nodeId: BrokerId
  readonly brokerEpoch: () => number
  readonly channel: Pick<ControllerChannel, 'alterPartition'>
  readonly metadata: MetadataCache
  readonly clock: Clock
}

interface Waiting {
  readonly change: StoreChange
  readonly resolve: (isMade: boolean) => void
  readonly reject: (error: unknown) => void
}

/** With the largest entries, one request stays well below the size limit of a batch of the metadata log. */
const CHANGES_AT_ONCE = 64
const NO_CHANGE: StoreChange = { resource: OF_CLUSTER, name: '', expectedSequence: 0, value: null, leaderEpoch: -1 }

export class StoreCommits implements StoreState {
  readonly #o: StoreCommitsOptions
  readonly #waiting: Waiting[] = []
  #isSending = false
  #isClosed = false

  constructor(o: StoreCommitsOptions) {
    this.#o = o
  }

  async commit(change: StoreChange): Promise<boolean> {
    const isMade = await this.#send(change)
    return isMade || storeEntry(this.#o.metadata.image, change.resource, change.name) === change.value
  }

  async catchUp(): Promise<void> {
    if (!(await this.#send(NO_CHANGE))) throw new MoldauError('ERR_REQUEST_FAILED', 'this broker is not registered')
  }

  close(): void {
    this.#isClosed = true
  }

  #send(change: StoreChange): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ change, resolve, reject })
      if (!this.#isSending) void this.#sendAll()
    })
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    while (this.#waiting.length > 0) {
      const sent = this.#waiting.splice(0, CHANGES_AT_ONCE)
      try {
        const errorCodes = await this.#request(sent.map(each => each.change))
        for (const [index, { resolve }] of sent.entries()) resolve(errorCodes[index] === ErrorCode.NONE)
      } catch (error) {
        for (const { reject } of sent) reject(error)
      }
    }
    this.#isSending = false
  }

  async #request(storeChanges: readonly StoreChange[]): Promise<number[]> {
    const { channel, nodeId, brokerEpoch } = this.#o
    this.#checkOpen()
    const { storeOutcomes } = await channel.alterPartition({
      brokerId: nodeId,
      brokerEpoch: brokerEpoch(),
      storeChanges
    })
    if (storeOutcomes.length !== storeChanges.length)
      throw new MoldauError(
        'ERR_REQUEST_FAILED',
        'the active controller runs Apache Kafka, which cannot use the object store'
      )
    if (storeOutcomes.some(each => each.errorCode === ErrorCode.UNSUPPORTED_VERSION))
      throw new MoldauError('ERR_REQUEST_FAILED', 'the object store is not used until no node runs Apache Kafka')
    await whenShown(this.#o, storeOutcomes[0]!.metadataEnd, () => this.#checkOpen())
    return storeOutcomes.map(each => each.errorCode)
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'the broker is stopping')
  }
}
