// OffsetFetch, versions 1-10. Since version 2, clients can ask for all topics, and the response has an error code for
// the whole request. Version 7 can require stable offsets (KIP-447), version 8 takes several groups (KIP-709), and
// version 10 uses topic ids. Here, the requests of all versions are converted to lists of groups.
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { type FetchedTopic, noOffset } from '../../groups/offsets.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'groups' | 'limits'>

type AskedGroup = Pick<RequestOf<typeof offsetFetch>['groups'][number], 'groupId' | 'topics'>
type AskedTopic = NonNullable<AskedGroup['topics']>[number]

interface FetchedGroup {
  readonly groupId: string
  readonly errorCode: number
  readonly topics: FetchedTopic[]
}

const CODE_OF_THE_WHOLE_SINCE = 2
export const SEVERAL_GROUPS_SINCE = 8
export const TOPIC_IDS_SINCE = 10

export const onOffsetFetch = handler(offsetFetch, async (request, { apiVersion }, services: Needs) => {
  const { requireStable } = request
  const entries = new ResponseEntries(services.limits, 'may wait')
  const fetch = (asked: AskedGroup): Promise<FetchedGroup> => {
    const { groupId, topics } = asked
    const noRoom = topics === null ? (entries.take(0) ?? entries.take(services.groups.offsetCountOf(groupId))) : null
    if (noRoom !== null) return Promise.resolve({ groupId, errorCode: noRoom.errorCode, topics: [] })
    return fetchGroup(asked, requireStable, apiVersion, services)
  }
  if (apiVersion >= SEVERAL_GROUPS_SINCE)
    return { groups: await entries.during(Promise.all(request.groups.map(fetch))) }
  const topics = request.topics?.map(topic => ({ ...topic, topicId: ZERO_UUID })) ?? null
  const asked = { groupId: request.groupId, topics }
  const fetched = await entries.during(fetch(asked))
  if (apiVersion >= CODE_OF_THE_WHOLE_SINCE || fetched.errorCode === ErrorCode.NONE) return fetched
  return { topics: (topics ?? []).map(topic => withCode(topic, fetched.errorCode)) }
})

async function fetchGroup(
  { groupId, topics, ...member }: AskedGroup,
  requireStable: boolean,
  apiVersion: number,
  services: Needs
): Promise<FetchedGroup> {
  const { topicsById, topicsByName } = services.metadata.image
  const hasIds = apiVersion >= TOPIC_IDS_SINCE
  const isKnown = (topic: AskedTopic): boolean => !hasIds || topicsById.has(topic.topicId)
  const asked = topics?.filter(isKnown).map(({ name, topicId, partitionIndexes }) => ({
    name: hasIds ? (topicsById.get(topicId)?.name ?? '') : name,
    topicId: hasIds ? topicId : (topicsByName.get(name)?.topicId ?? ZERO_UUID),
    partitionIndexes
  }))
  const { errorCode, response } = await services.groups.fetchOffsets({
    ...member,
    groupId,
    topics: asked ?? null,
    requireStable
  })
  if (!response) return { groupId, errorCode, topics: [] }
  const unknown = (topics ?? []).filter(topic => !isKnown(topic))
  const found = response.map(topic => ({ ...topic, topicId: topicsByName.get(topic.name)?.topicId ?? ZERO_UUID }))
  return {
    groupId,
    errorCode,
    // A deleted topic has no id, so it is left out of a response that identifies topics by id.
    topics: [
      ...(hasIds ? found.filter(topic => topic.topicId !== ZERO_UUID) : found),
      ...unknown.map(topic => withCode(topic, ErrorCode.UNKNOWN_TOPIC_ID))
    ]
  }
}

export function withCode({ name, topicId, partitionIndexes }: AskedTopic, errorCode: number): FetchedTopic {
  return { name, topicId, partitions: partitionIndexes.map(index => noOffset(index, errorCode)) }
}
