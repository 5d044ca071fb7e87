// The consumer, share and streams groups of the suites that change the program. Each broker must accept the members that the previous
// broker has stored. It must also read that broker's share state, and load the tombstones of deleted groups.

import assert from 'node:assert/strict'
import { alterShareGroupOffsets } from '../../../protocol/messages/alter-share-group-offsets.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { deleteGroups } from '../../../protocol/messages/delete-groups.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { shareGroupHeartbeat } from '../../../protocol/messages/share-group-heartbeat.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { errorsIn } from '../../broker/permissions/users.ts'
import { startingAt } from '../differential/share-groups.ts'
import { sendToEach } from '../frame/cluster-requests.ts'
import { until } from '../frame/suite.ts'

const TOPIC = 'plain'
const HEARTBEATS = [consumerGroupHeartbeat, shareGroupHeartbeat, streamsGroupHeartbeat]
/** Has the fields that a member of any of the three protocols needs to join. */
const JOINING = {
  rebalanceTimeoutMs: 60_000,
  subscribedTopicNames: [TOPIC],
  topicPartitions: [],
  topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: [TOPIC] }] },
  processId: 'process',
  clientTags: [],
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: []
}

/** Sends a request to every broker. Only the coordinator carries it out. */
type SendToAll = <A extends Api>(api: A, request: RequestDraft<A>) => Promise<ResponseOf<A>[]>

export class MovedGroups {
  #sendToAll!: SendToAll
  readonly #epochs = new Map<string, number>()
  #topicId = ''
  #writes = 0

  continueOn(bootstrap: string): Promise<void> {
    return this.continueWith((api, request) => sendToEach(bootstrap, api, api.versions[1], request))
  }

  async continueWith(sendToAll: SendToAll): Promise<void> {
    this.#sendToAll = sendToAll
    await this.#continueQueue()
    for (const api of HEARTBEATS) {
      const beat = (groupId: string, memberEpoch: number) =>
        this.#send(api, { groupId, memberId: 'member', memberEpoch, ...(memberEpoch === 0 ? JOINING : {}) })
      this.#epochs.set(api.name, (await beat(api.name, this.#epochs.get(api.name) ?? 0)).memberEpoch)
      const deleted = `${api.name}-${this.#writes}`
      for (const memberEpoch of [0, -1]) await beat(deleted, memberEpoch)
      await this.#send(deleteGroups, { groupsNames: [deleted] })
    }
  }

  /** Checks the share state that earlier brokers have stored, and adds one released offset with a delay. Apache Kafka
   *  ignores the delay. */
  async #continueQueue(): Promise<void> {
    const groupId = 'queue'
    if (this.#writes === 0) {
      const { responses } = await this.#send(alterShareGroupOffsets, { groupId, topics: [startingAt(TOPIC, 0, 0)] })
      this.#topicId = responses[0]?.topicId ?? ''
    }
    const request = (fields: object) => ({
      groupId,
      topics: [{ topicId: this.#topicId, partitions: [{ leaderEpoch: this.#writes, ...fields }] }]
    })
    const state = (await this.#send(readShareGroupState, request({}))).results[0]?.partitions[0]
    assert.deepEqual(
      state?.stateBatches.map(each => each.firstOffset),
      Array.from({ length: this.#writes }, (_, i) => 2 * i)
    )
    const offset = 2 * this.#writes++
    const stateBatches = [{ firstOffset: offset, lastOffset: offset, deliveryCount: 1, notBeforeMs: Date.now() }]
    await this.#send(writeShareGroupState, request({ stateEpoch: state?.stateEpoch, stateBatches }))
  }

  /** Repeats the request while its coordinator is loading. */
  #send<A extends Api>(api: A, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    return until(api.name, 30_000, async () => {
      const responses = await this.#sendToAll(api, request)
      const response = responses.find(each => !errorsIn(each).some(name => name.includes('COORDINATOR')))
      if (response === undefined) return undefined
      assert.deepEqual(errorsIn(response), [], `${api.name}: ${JSON.stringify(response)}`)
      return response
    })
  }
}
