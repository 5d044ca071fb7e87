// Resolves the topics of OffsetCommit and TxnOffsetCommit. Only partitions that exist are passed to the group
// coordinator.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import type { Topic } from '../../../replication/metadata/partition.ts'
import type { Outcome } from '../../coordination/pending-writes.ts'
import type { TopicCodes } from '../../groups/offsets.ts'
import type { CommitRequest } from '../../groups/state/offset-requests.ts'

type Asked = CommitRequest['topics'][number]
type Partition = Asked['partitions'][number]
type Response = { readonly topics: TopicCodes[] }

/** `hasIds` tells whether the request names topics by id. `commit` gets each topic with both name and id. */
export function commitKnownTopics(
  topics: readonly Asked[],
  hasIds: boolean,
  image: MetadataImage,
  commit: (known: readonly Asked[]) => Promise<Outcome<TopicCodes[]>>
): Response | Promise<Response> {
  const sorted = topics.map(asked => sortOut(asked, hasIds, image))
  const known: Asked[] = []
  for (const { topic, partitions } of sorted) {
    if (topic && partitions.length > 0) known.push({ name: topic.name, topicId: topic.topicId, partitions })
  }
  if (known.length === 0) return responseTo(sorted, { errorCode: ErrorCode.NONE, response: null })
  return commit(known).then(outcome => responseTo(sorted, outcome))
}

/** The coordinator returns one error code for each partition, in the order of the topics and partitions passed to the
 *  coordinator. */
function responseTo(sorted: readonly Sorted[], { errorCode, response }: Outcome<TopicCodes[]>): Response {
  let next = 0
  const topics = sorted.map(({ asked, topic, partitions, missing }) => {
    const codes = topic && partitions.length > 0 ? response?.[next++]?.partitions : undefined
    let nextCode = 0
    const codeAt = (at: number): number => codes?.[at]?.errorCode ?? errorCode
    return {
      name: asked.name,
      topicId: asked.topicId,
      partitions: asked.partitions.map(each => ({
        partitionIndex: each.partitionIndex,
        errorCode: partitions[nextCode] === each ? codeAt(nextCode++) : missing
      }))
    }
  })
  return { topics }
}

interface Sorted {
  readonly asked: Asked
  readonly topic: Topic | undefined
  readonly missing: number
  readonly partitions: readonly Partition[]
}

/** Returns the topic, the requested partitions that exist, and the error code for the requested partitions that do not
 *  exist. */
function sortOut(asked: Asked, hasIds: boolean, { topicsById, topicsByName }: MetadataImage): Sorted {
  const topic = hasIds ? topicsById.get(asked.topicId) : topicsByName.get(asked.name)
  const missing = hasIds && !topic ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const partitions = asked.partitions.filter(each => topic?.partitions[each.partitionIndex] !== undefined)
  return { asked, topic, missing, partitions }
}
