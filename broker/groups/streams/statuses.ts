// The problems that a successful StreamsGroupHeartbeat reports, and the creation of missing internal topics.
import type { Context } from '../assigned/context.ts'
import type { Member, StreamsGroup } from './group.ts'
import { type InternalTopic, namesText, type Status, StatusCode } from './topology.ts'

/** Creates topics with the permissions of the heartbeat's sender. Resolves with the reason of a failure, or with null. */
export type TopicCreator = (topics: readonly InternalTopic[]) => Promise<string | null>

const CREATING = 'creating topics'
const CREATE_AGAIN_MS = 2_000
const CLIENT_TAGS_SINCE = 1

/** Starts to create the missing internal topics. Returns true if the topics are likely to exist soon. */
export function createMissingTopics(group: StreamsGroup, context: Context, create: TopicCreator): boolean {
  const { missing } = group.layout(context.topics)
  if (missing.length === 0) return false
  const atMs = context.now.monotonicMs
  if (!group.runningJobs.has(CREATING) && atMs - group.creation.atMs >= CREATE_AGAIN_MS) {
    const work = async (): Promise<void> => {
      group.creation = { atMs, failure: await create(missing) }
    }
    context.jobs.push({ name: CREATING, work })
  }
  return group.creation.failure === null
}

export function statusesOf(
  group: StreamsGroup,
  { topics, config, now }: Context,
  member: Member,
  apiVersion: number
): Status[] {
  const statuses: Status[] = []
  const add = (statusCode: number, statusDetail: string): number => statuses.push({ statusCode, statusDetail })
  const { epoch } = group.topology
  if (member.topologyEpoch < epoch) {
    add(StatusCode.STALE_TOPOLOGY, `The member has topology epoch ${member.topologyEpoch}, but the group has ${epoch}.`)
  }
  if (now.monotonicMs < group.assignFromMs) {
    add(
      StatusCode.ASSIGNMENT_DELAYED,
      'The first assignment waits for more members (streams.initial.rebalance.delay.ms).'
    )
  }
  const { blockingStatus, missing } = group.layout(topics)
  const failure = missing.length > 0 ? group.creation.failure : null
  if (blockingStatus)
    add(
      blockingStatus.statusCode,
      failure === null ? blockingStatus.statusDetail : `${blockingStatus.statusDetail}; ${failure}`
    )
  if (group.shutdownBy !== null) {
    add(StatusCode.SHUTDOWN_APPLICATION, `Member ${group.shutdownBy} has failed and asks the application to shut down.`)
  }
  const tags = config
    .get('streams.rack.aware.assignment.tags')
    .filter(tag => !member.clientTags.some(({ key }) => key === tag))
  if (tags.length > 0 && apiVersion >= CLIENT_TAGS_SINCE) {
    add(StatusCode.MISSING_CLIENT_TAGS, `The member lacks these client tags: ${namesText(tags)}`)
  }
  return statuses
}
