// Makes one attempt to run an operation on the share partition's coordinator, which may be on this broker or on another
// broker.
import { SHARE_GROUP_STATE } from '../../../../protocol/constants.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { deleteShareGroupState } from '../../../../protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../../protocol/messages/read-share-group-state-summary.ts'
import { writeShareGroupState } from '../../../../protocol/messages/write-share-group-state.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { NO_LEADER } from '../../../../replication/metadata/partition.ts'
import type { ControllerChannel } from '../../../controller/controller-channel.ts'
import { BrokerCalls, type CallOptions, type Link } from '../../../coordination/broker-calls.ts'
import type { SharePartitionKey } from '../../../coordination/share-persister.ts'
import { coordinatorOf } from '../../../coordination/while-leader.ts'
import type { ShareCoordinator } from './coordinator.ts'
import { coordinatorKeyOf, DONE, type Operation, type OperationResult } from './operations.ts'

const APIS = {
  initialize: initializeShareGroupState,
  read: readShareGroupState,
  write: writeShareGroupState,
  delete: deleteShareGroupState,
  summary: readShareGroupStateSummary
}

export interface RoutingOptions extends CallOptions {
  readonly nodeId: BrokerId
  readonly channel: Pick<ControllerChannel, 'autoCreate'>
  readonly coordinator: ShareCoordinator
}

interface Item {
  readonly key: SharePartitionKey
  readonly operation: Operation
}

export class Routing {
  readonly #o: RoutingOptions
  readonly #calls: BrokerCalls<Item, OperationResult>
  #creation: Promise<unknown> | null = null

  constructor(options: RoutingOptions) {
    this.#o = options
    this.#calls = new BrokerCalls(options, {
      keyOf: item => coordinatorKeyOf(item.key),
      send: (link, items) => this.#send(link, items)
    })
  }

  /** Resolves with null if there is no coordinator, or if it does not respond. */
  async attempt(key: SharePartitionKey, operation: Operation): Promise<OperationResult | null> {
    const { metadata, coordinator, nodeId } = this.#o
    if (!metadata.image.topicsByName.has(SHARE_GROUP_STATE)) await this.#createTopic()
    const role = coordinatorOf(this.#o, SHARE_GROUP_STATE, coordinatorKeyOf(key))
    if (role.leader === NO_LEADER) return null
    return await (role.leader === nodeId ? coordinator.run(key, operation) : this.#calls.call(role, { key, operation }))
  }

  close(): void {
    this.#calls.close()
  }

  #createTopic(): Promise<unknown> {
    this.#creation ??= this.#o.channel.autoCreate([SHARE_GROUP_STATE]).finally(() => {
      this.#creation = null
    })
    return this.#creation
  }

  /** Sends one request for each group and kind of operation, because a request cannot mix groups or kinds of
   *  operations. */
  async #send(link: Link, items: readonly Item[]): Promise<(item: Item) => OperationResult | undefined> {
    const results = new Map<Item, OperationResult>()
    const request = async (alike: Item[]): Promise<void> => {
      const { key, operation } = alike[0]!
      const api = APIS[operation.kind]
      const response = await link.send(api, api.versions[1], { groupId: key.groupId, topics: topicsOf(alike) })
      for (const item of alike) {
        const result = response.results
          .find(each => each.topicId === item.key.topicId)
          ?.partitions.find(each => each.partition === item.key.partition)
        if (result && !this.#o.denials.note(api.name, result.errorCode)) results.set(item, { ...DONE, ...result })
      }
    }
    const requests = groupedBy(items, item => `${item.operation.kind} ${item.key.groupId}`)
    await Promise.all(Array.from(requests.values(), request))
    return item => results.get(item)
  }
}

function topicsOf(items: readonly Item[]) {
  return Array.from(
    groupedBy(items, item => item.key.topicId),
    ([topicId, some]) => ({
      topicId,
      partitions: some.map(({ key, operation }) => ({ ...operation.fields, partition: key.partition }))
    })
  )
}
