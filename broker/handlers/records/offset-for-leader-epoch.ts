// OffsetForLeaderEpoch, versions 2-4: returns the offset at which a leader epoch ends. Clients and followers use this
// offset to find out where their records begin to differ from the leader's (KIP-101, KIP-279, KIP-320).
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { refusalOf } from '../../partitions/epoch-check.ts'
import { handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'partitions'>

export const onOffsetForLeaderEpoch = handler(offsetForLeaderEpoch, (request, _context, services: Needs) => ({
  topics: request.topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(each => ({ partition: each.partition, ...answerOne(topic, each, services) }))
  }))
}))

function answerOne(
  topic: string,
  asked: { partition: number; currentLeaderEpoch: number; leaderEpoch: number },
  services: Needs
) {
  const located = services.partitions.locate(topic, null, asked.partition)
  const errorCode = refusalOf(asked.currentLeaderEpoch, located)
  if (located.partition === null || errorCode !== ErrorCode.NONE) return { errorCode }
  const { log } = located.partition
  const { leaderEpoch, endOffset } = log.epochs.endOffsetFor(asked.leaderEpoch, log.logEndOffset)
  return { errorCode: ErrorCode.NONE, leaderEpoch, endOffset }
}
