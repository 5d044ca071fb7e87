// The APIs for the committed offsets of groups. The permission on the group is checked before the permissions on topics.
import { isStagedName } from '../../../protocol/calls/replacement.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { type FetchedTopic, noOffset } from '../../groups/offsets.ts'
import { ResponseEntries } from '../../limits/response-entries.ts'
import { type Check, divide, on, partitionErrors } from '../base/check.ts'
import { commitKnownTopics } from '../base/committed-topics.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'metadata' | 'groups' | 'limits' | 'softDeletedTopics'>

/** The same version in OffsetCommit and OffsetFetch. */
const TOPIC_IDS_SINCE = 10

/** OffsetCommit, versions 2-10. Topics and partitions that do not exist get an error code. The coordinator commits
 *  the offsets of all other partitions in one batch. Requests contain topic names up to version 9, and topic ids
 *  since version 10. The stored records contain both the name and the id. */
export const onOffsetCommit = handler({
  api: offsetCommit,
  elementsMax: ALL_THAT_FIT,
  permissions: { group: on('GROUP', 'READ'), topic: on('TOPIC', 'READ') },
  /** `removeMembers` needs no further right, because Read on the group also allows removing members with LeaveGroup. */
  guard: async (request, check) => {
    const ofGroup = check.refusal('group', request.groupId)
    const { allowed, merged } = divide(
      request.topics,
      each => ofGroup || check.topicRefusal('topic', each, TOPIC_IDS_SINCE),
      uncommitted
    )
    if (allowed.length === 0) return { topics: merged([]) }
    const { topics } = await check.responseTo({ ...request, topics: allowed })
    return { topics: merged(topics) }
  },
  handle: (request, { apiVersion }, { metadata, groups }: Needs) =>
    commitKnownTopics(request.topics, apiVersion >= TOPIC_IDS_SINCE, metadata.image, topics =>
      request.removeMembers && topics.every(each => isStagedName(each.name))
        ? groups.commitBesideMembers({ ...request, topics }, apiVersion)
        : groups.commitOffsets({ ...request, topics }, apiVersion)
    )
})

export function uncommitted(
  { name, topicId, partitions }: RequestOf<typeof offsetCommit>['topics'][number],
  errorCode: number
) {
  return { name, topicId, partitions: partitionErrors(partitions, errorCode) }
}

type AskedGroup = Pick<RequestOf<typeof offsetFetch>['groups'][number], 'groupId' | 'topics'>
type AskedTopic = NonNullable<AskedGroup['topics']>[number]

interface FetchedGroup {
  readonly groupId: string
  readonly errorCode: number
  readonly topics: FetchedTopic[]
}

const CODE_OF_THE_WHOLE_SINCE = 2
const SEVERAL_GROUPS_SINCE = 8

/** OffsetFetch, versions 1-10. Since version 2, clients can ask for all topics, and the response has an error code
 *  for the whole request. Version 7 can require stable offsets (KIP-447), version 8 takes several groups (KIP-709),
 *  and version 10 uses topic ids. Here, the requests of all versions are converted to lists of groups. */
export const onOffsetFetch = handler({
  api: offsetFetch,
  elementsMax: ALL_THAT_FIT,
  permissions: { group: on('GROUP', 'DESCRIBE'), topic: on('TOPIC', 'DESCRIBE') },
  guard: guardOffsetFetch,
  handle: async (request, { apiVersion }, services: Needs) => {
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
  }
})

async function fetchGroup(
  { groupId, topics, ...member }: AskedGroup,
  requireStable: boolean,
  apiVersion: number,
  services: Needs
): Promise<FetchedGroup> {
  const hasIds = apiVersion >= TOPIC_IDS_SINCE
  // The client may have heard of an undelete before this broker. Without its offsets, it would apply its reset policy.
  const lacksTopic = !hasIds && topics?.some(each => !services.metadata.image.topicsByName.has(each.name))
  if (
    lacksTopic &&
    services.groups.hasSoftDeletedOffsets(groupId) &&
    !(await services.softDeletedTopics.knowsUndeletes())
  )
    return { groupId, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, topics: [] }
  const { topicsById, topicsByName } = services.metadata.image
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

function withCode({ name, topicId, partitionIndexes }: AskedTopic, errorCode: number): FetchedTopic {
  return { name, topicId, partitions: partitionIndexes.map(index => noOffset(index, errorCode)) }
}

type OffsetsCheck = Check<typeof offsetFetch, 'group' | 'topic'>
type GroupResponse = NonNullable<ResponseDraft<typeof offsetFetch>['groups']>[number]

async function guardOffsetFetch(request: RequestOf<typeof offsetFetch>, check: OffsetsCheck) {
  const { apiVersion } = check.context
  if (apiVersion >= SEVERAL_GROUPS_SINCE) {
    const groups = request.groups.map(group =>
      allowedOffsetsOf(group, check, async topics => {
        const response = await check.responseTo({ ...request, groups: [{ ...group, topics }] })
        return response.groups?.[0] as GroupResponse
      })
    )
    return { groups: await Promise.all(groups) }
  }
  const asked = request.topics?.map(each => ({ ...each, topicId: ZERO_UUID })) ?? null
  const response = await allowedOffsetsOf({ ...request, topics: asked }, check, topics =>
    check.responseTo({ ...request, topics })
  )
  const { errorCode } = response
  // Version 1 has no error code for the whole request.
  return apiVersion === 1 && errorCode ? { topics: asked?.map(each => withCode(each, errorCode)) } : response
}

async function allowedOffsetsOf(
  { groupId, topics }: AskedGroup,
  check: OffsetsCheck,
  read: (topics: AskedGroup['topics']) => Promise<GroupResponse>
): Promise<GroupResponse> {
  const errorCode = check.refusal('group', groupId)
  if (errorCode !== ErrorCode.NONE) return { groupId, errorCode }
  if (topics === null) {
    const all = await read(null)
    return { ...all, topics: all.topics?.filter(({ name = '' }) => check.has('topic', name)) }
  }
  const { allowed, merged } = divide(topics, each => check.topicRefusal('topic', each, TOPIC_IDS_SINCE), withCode)
  const group = await read(allowed)
  return group.errorCode ? group : { ...group, topics: merged(group.topics) }
}

/** OffsetDelete, version 0 (KIP-496). */
export const onOffsetDelete = handler({
  api: offsetDelete,
  permissions: { group: on('GROUP', 'DELETE'), topic: on('TOPIC', 'READ') },
  guard: async (request, check) => {
    const ofGroup = check.refusal('group', request.groupId)
    if (ofGroup !== ErrorCode.NONE) return { errorCode: ofGroup }
    const { allowed, merged } = divide(
      request.topics,
      ({ name }) => check.refusal('topic', name),
      ({ name, partitions }, errorCode) => ({ name, partitions: partitionErrors(partitions, errorCode) })
    )
    const response = await check.responseTo({ ...request, topics: allowed })
    return response.errorCode ? response : { topics: merged(response.topics) }
  },
  handle: async (request, _context, { groups, metadata }) => {
    const exists = (name: string, partitionIndex: number): boolean =>
      metadata.image.topicsByName.get(name)?.partitions[partitionIndex] !== undefined
    const topics = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.filter(({ partitionIndex }) => exists(name, partitionIndex))
    }))
    const { errorCode, response } = await groups.deleteOffsets({ groupId: request.groupId, topics })
    const codeOfWhole = response?.errorCode ?? errorCode
    if (codeOfWhole !== ErrorCode.NONE || !response) return { errorCode: codeOfWhole }
    const missing = request.topics.map(({ name, partitions }) =>
      partitions
        .filter(({ partitionIndex }) => !exists(name, partitionIndex))
        .map(({ partitionIndex }) => ({ partitionIndex, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }))
    )
    return {
      topics: response.topics.map(({ name, partitions }, i) => ({
        name,
        partitions: [...partitions, ...(missing[i] ?? [])]
      }))
    }
  }
})
