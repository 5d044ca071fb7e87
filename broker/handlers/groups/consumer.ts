// The APIs of consumer groups, whose assignments the coordinator computes.
import { ErrorCode } from '../../../protocol/errors.ts'
import { consumerGroupDescribe } from '../../../protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { Refusal } from '../../groups/assigned/context.ts'
import { JOIN_EPOCH } from '../../groups/assigned/group.ts'
import { describeConsumers } from '../../groups/consumer/describe.ts'
import { ConsumerGroup } from '../../groups/consumer/group.ts'
import { type ConsumerResponse, consumerHeartbeat, consumerRefusal } from '../../groups/consumer/heartbeat.ts'
import type { Resolver } from '../../groups/consumer/regexes.ts'
import type { RequestContext } from '../../net/request-context.ts'
import { matcherOf } from '../../runtime/patterns.ts'
import { inSlices } from '../../runtime/slices.ts'
import { on } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'
import { describeEach, describeGuard, disabledRefusal, heartbeatGuard } from './assigned.ts'
import { clientOf } from './classic.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'groups' | 'metadata' | 'config' | 'authorizer' | 'clock' | 'random'>

/** The limit is high, because librdkafka joins all patterns of a subscription into one expression. */
const PATTERN_SIZE_MAX = 10_000

/** ConsumerGroupHeartbeat, versions 0-1 (KIP-848). From version 1 on, the client chooses its member id (KIP-1082)
 *  and can subscribe by regular expression. */
export const onConsumerGroupHeartbeat = handler({
  api: consumerGroupHeartbeat,
  elementsMax: ALL_THAT_FIT,
  permissions: {
    group: on('GROUP', 'READ'),
    topic: on('TOPIC', 'DESCRIBE')
  },
  guard: heartbeatGuard<typeof consumerGroupHeartbeat>(request => request.subscribedTopicNames ?? []),
  handle: (sent, context, services: Needs) => {
    const joins = sent.memberEpoch === JOIN_EPOCH
    const needsId = joins && sent.memberId === '' && context.apiVersion === 0
    const request = needsId ? { ...sent, memberId: services.random.uuid() } : sent
    const refusal =
      disabledRefusal('consumer', services) ?? consumerRefusal(request, services.config.get('group.consumer.assignors'))
    if (refusal) return refusal
    services.groups.noteFailures(request.groupId, request.instanceId ?? request.memberId, request.handlerFailures)
    return services.groups.ask(ConsumerGroup, request.groupId, joins, (group, ofGroup) => {
      const regex = request.subscribedTopicRegex
      if (regex && request.memberEpoch >= 0 && !group.regexes.get(regex)) checkRegex(regex)
      const response = consumerHeartbeat(group, ofGroup, request, clientOf(context), each =>
        resolve(each, context, services)
      )
      if (group.subscriptions.of(request.memberId)?.regex) checkAssignment(response, context, services)
      return response
    })
  }
})

function checkRegex(regex: string): void {
  const matcher = matcherOf(regex, PATTERN_SIZE_MAX)
  if (typeof matcher !== 'string') return
  throw new Refusal(
    ErrorCode.INVALID_REGULAR_EXPRESSION,
    `the subscription is not a valid regular expression: ${matcher}`
  )
}

/** Members with the same expression share its matches, which one of them may describe. A member with fewer permissions
 *  would keep partitions that it cannot read. It is refused as if it had named the topic, so that they go to others. */
function checkAssignment(
  { assignment }: ConsumerResponse,
  caller: RequestContext,
  { metadata, authorizer }: Needs
): void {
  for (const { topicId = '' } of assignment?.topicPartitions ?? []) {
    const name = metadata.image.topicsById.get(topicId)?.name
    if (name === undefined || authorizer.allows(caller, 'DESCRIBE', 'TOPIC', name, consumerGroupHeartbeat.name))
      continue
    const message =
      'the subscription matches a topic that this member may not describe; give all members the same permissions'
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, message)
  }
}

async function resolve(
  regex: string,
  caller: RequestContext,
  { metadata, authorizer, clock }: Needs
): ReturnType<Resolver> {
  const matches = matcherOf(regex, PATTERN_SIZE_MAX)
  const version = metadata.endOffset - 1
  const topics: string[] = []
  if (typeof matches === 'string') return { topics, version }
  await inSlices(clock, [...metadata.image.topicsByName.keys()], name => {
    if (matches(name) && authorizer.wouldAllow(caller, 'DESCRIBE', 'TOPIC', name)) topics.push(name)
  })
  return { topics: topics.sort(), version }
}

/** ConsumerGroupDescribe, versions 0-1 (KIP-848). */
export const onConsumerGroupDescribe = handler({
  api: consumerGroupDescribe,
  permissions: {
    group: on('GROUP', 'DESCRIBE'),
    topic: on('TOPIC', 'DESCRIBE')
  },
  guard: describeGuard<typeof consumerGroupDescribe>(({ members = [] }) =>
    members
      .flatMap(member => [member.assignment, member.targetAssignment])
      .flatMap(assignment => assignment?.topicPartitions ?? [])
      .map(each => each.topicName)
  ),
  handle: (request, context, services) =>
    describeEach({ type: 'consumer', of: ConsumerGroup, describe: describeConsumers }, request, context, services)
})
