// OffsetForLeaderEpoch, versions 2-4: returns the offset at which a leader epoch ends. Clients and followers use this
// offset to find out where their records begin to differ from the leader's (KIP-101, KIP-279, KIP-320).
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetForLeaderEpoch } from '../../../protocol/messages/offset-for-leader-epoch.ts'
import { refusalOf } from '../../partitions/epoch-check.ts'
import { divide, on } from '../base/check.ts'
import { ALL_THAT_FIT, handler } from '../base/handler.ts'
import type { Services } from '../base/services.ts'

/** The parts of the broker that this file uses. */
type Needs = Pick<Services, 'partitions'>

export const onOffsetForLeaderEpoch = handler({
  api: offsetForLeaderEpoch,
  elementsMax: ALL_THAT_FIT,
  permissions: {
    topic: on('TOPIC', 'DESCRIBE'),
    node: on('CLUSTER', 'CLUSTER_ACTION', 'as an alternative')
  },
  guard: async (request, check) => {
    const { allowed, merged } = divide(
      request.topics,
      ({ topic }) => (check.has('node') ? ErrorCode.NONE : check.refusal('topic', topic)),
      ({ topic, partitions }, errorCode) => ({
        topic,
        partitions: partitions.map(({ partition }) => ({ partition, errorCode }))
      })
    )
    const { topics } = await check.responseTo({ ...request, topics: allowed })
    return { topics: merged(topics) }
  },
  handle: (request, _context, services: Needs) => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(each => ({ partition: each.partition, ...answerOne(topic, each, services) }))
    }))
  })
})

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
