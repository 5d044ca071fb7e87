// The controller changes an entry of the store's state only for the current leader, and only from the expected sequence.
import { test } from 'tap'
import { formatRemoteLog, NO_REMOTE_LOG } from '../../../protocol/cluster/remote-log.ts'
import { errorName } from '../../../protocol/errors.ts'
import { decideStoreChanges } from '../../../replication/controller/object-store/store-state.ts'
import { REMOTE_LOG, remoteLogOf, resourceOf } from '../../../replication/metadata/store-state.ts'
import { epochOf, topicIdOf } from './alter-fixture.ts'
import { type ControllerState, idOf, partition, run, withTopic } from './cluster.ts'

const entry = (sequence: number): string => formatRemoteLog({ ...NO_REMOTE_LOG, sequence })

function change(
  on: ControllerState,
  changes: readonly object[],
  brokerId = 1,
  brokerEpoch = epochOf(on, brokerId)
): string[] {
  const resource = resourceOf({ topicId: topicIdOf(on), partition: 0 })
  const usual = {
    resource,
    name: REMOTE_LOG,
    expectedSequence: 0,
    value: entry(1),
    leaderEpoch: partition(on).leaderEpoch
  }
  const storeChanges = changes.map(each => ({ ...usual, ...each }))
  return run(on, decideStoreChanges(on.image, { brokerId, brokerEpoch, storeChanges }, [])).map(code => errorName(code))
}

test('a change needs the leader, its epochs and the sequence', async t => {
  const on = withTopic([1, 2], [1, 2])
  t.strictSame(change(on, [{}], 2), ['FENCED_LEADER_EPOCH'])
  t.strictSame(change(on, [{}], 1, epochOf(on, 1) + 1), ['STALE_BROKER_EPOCH'])
  t.strictSame(change(on, [{ leaderEpoch: 9 }, { expectedSequence: 1 }]), [
    'FENCED_LEADER_EPOCH',
    'INVALID_UPDATE_VERSION'
  ])
  t.strictSame(change(on, [{}, { value: entry(2) }]), ['NONE', 'INVALID_UPDATE_VERSION'])
  t.strictSame(change(on, [{}]), ['INVALID_UPDATE_VERSION'])
  t.equal(remoteLogOf(on.image, { topicId: topicIdOf(on), partition: 0 }).sequence, 1)
})

test('an entry must be readable, and have a higher sequence', async t => {
  const values = ['{', 'null', '{"sequence":1}', entry(0), entry(1.5)]
  const codes = change(
    withTopic([1], [1]),
    values.map(value => ({ value }))
  )
  t.strictSame(
    codes,
    values.map(() => 'INVALID_REQUEST')
  )
})

test('the entry of a deleted topic can only be removed', async t => {
  const resource = resourceOf({ topicId: idOf('gone'), partition: 0 })
  t.strictSame(change(withTopic([1], [1]), [{ resource }, { resource, value: null }]), ['UNKNOWN_TOPIC_ID', 'NONE'])
})
