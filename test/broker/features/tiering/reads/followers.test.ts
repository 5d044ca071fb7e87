// What a leader answers to followers that ask for records, or name epochs, that only the store has.
import { test } from 'tap'
import { ErrorCode } from '../../../../../protocol/errors.ts'
import { fetch } from '../../../../../protocol/messages/fetch.ts'
import { shows } from '../../../../harness/shows.ts'
import { clusterOf } from '../../../partitions/replication-story.ts'

test('a follower is sent to the store, unless the leader has lost the epochs to compare their logs', async t => {
  const leader = (await clusterOf(t)).nodes[0]!
  for (const value of ['a', 'b', 'c']) await leader.produce(value)
  const { log, topicId, leaderEpoch } = leader.partition()
  const ask = async (fetchOffset: number, lastFetchedEpoch = -1) => {
    const topics = [{ topicId, partitions: [{ fetchOffset, lastFetchedEpoch, partitionMaxBytes: 1000 }] }]
    const { responses } = await leader.ask(fetch, 17, { replicaState: { replicaId: 2, replicaEpoch: -1 }, topics })
    return responses[0]?.partitions[0]
  }
  Object.defineProperty(log, 'localStartOffset', { value: 2 })
  const moved = { errorCode: ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, logStartOffset: 0, highWatermark: 3 }
  shows(t, await ask(1, leaderEpoch), moved)
  t.equal(leader.partition().leadership?.followers.get(2)?.logEndOffset, 3, 'such a fetch confirms nothing')
  shows(t, await ask(3, leaderEpoch), { errorCode: ErrorCode.NONE })
  Object.defineProperty(log, 'lacksEpochs', { value: true })
  Object.defineProperty(log.epochs, 'entries', { value: [{ epoch: leaderEpoch + 1, startOffset: 2 }] })
  shows(t, await ask(1, leaderEpoch), { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE })
  shows(t, await ask(0), moved)
})
