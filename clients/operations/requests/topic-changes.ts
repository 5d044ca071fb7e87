// The requests that create, enlarge, trim and delete topics. Each makes one attempt, and returns a result for each item.

import { createPartitions } from '../../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteRecords } from '../../../protocol/messages/delete-records.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { byName, flattenNamed } from '../../cluster/by-topic.ts'
import type { SendOptions } from '../../cluster/connection.ts'
import { toController } from './controller.ts'
import type { Requests } from './remote.ts'
import { byLeader } from './topics.ts'

/** Later versions of DeleteTopics may contain topic ids instead of names. */
const DELETE_BY_NAME = { upTo: 5 }

export async function requestCreation(
  remote: Requests,
  request: RequestDraft<typeof createTopics>,
  options?: SendOptions
) {
  return (await toController(remote, createTopics, request, each => each.topics, options)).topics
}

export async function requestPartitions(
  remote: Requests,
  request: RequestDraft<typeof createPartitions>,
  options?: SendOptions
) {
  return (await toController(remote, createPartitions, request, each => each.results, options)).results
}

export async function requestDeletion(
  remote: Requests,
  request: RequestDraft<typeof deleteTopics>,
  options: SendOptions = DELETE_BY_NAME
) {
  const { responses } = await toController(remote, deleteTopics, request, each => each.responses, options)
  return responses.map(each => ({ ...each, name: each.name ?? '' }))
}

/** Moves the log start offsets forward to these offsets. -1 stands for the high watermark. */
export async function requestTrim(
  remote: Requests,
  starts: readonly (TopicPartition & { readonly offset: Offset })[],
  timeoutMs: number
) {
  const responses = Array.from(await byLeader(remote, starts), ([leader, led]) => {
    const topics = byName(led, ({ partition, offset }) => ({ partitionIndex: partition, offset }))
    return remote.to(leader, deleteRecords, { topics, timeoutMs }, { partitions: led })
  })
  return (await Promise.all(responses)).flatMap(each => flattenNamed(each.topics))
}
