// When the controller keeps a deleted topic, and which replicas it trusts at an undelete.
import { test } from 'tap'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { controllerFeatures, OWN_FEATURES } from '../../../replication/controller/activation.ts'
import { decideDeleteTopics } from '../../../replication/controller/topics/topics.ts'
import { decideUndeleteStep } from '../../../replication/controller/undelete/steps.ts'
import { deltaBetween } from '../../../replication/metadata/difference.ts'
import { STORE_STATE, UNDELETE_STATE } from '../../../replication/metadata/feature-state.ts'
import { isSoftDeleted } from '../../../replication/metadata/soft-deleted-topics.ts'
import { storeDeletionOf } from '../../../replication/metadata/store-deletions.ts'
import { OF_CLUSTER } from '../../../replication/metadata/store-state.ts'
import { shows } from '../../harness/shows.ts'
import { directoryOf, heartbeat, KAFKA_FEATURES, partition, restartAs, run, withTopic } from './cluster.ts'

const KEEPING = {
  topicsMax: 10,
  deletedMs: 0,
  isTimeAgreed: true,
  deletedBy: { principal: 'User:ä', host: '', clientId: '' }
}

function deleted(replicas = [1, 2, 3], features = controllerFeatures(true)) {
  const on = withTopic([1, 2, 3], replicas)
  const { image } = on
  image.brokers.set(3, { ...image.brokers.get(3)!, features })
  image.apply(STORE_STATE.record(image, OF_CLUSTER, 'owner', '{"sequence":1}'))
  const before = image.copy()
  const { topicId } = image.topicsByName.get('a')!
  run(on, decideDeleteTopics(image, [{ name: 'a', topicId: ZERO_UUID }], on.rules, undefined, KEEPING))
  /** A broker with a log that ends there, or without files. */
  const report = (brokerId: number, ...ends: number[]) => ({
    brokerId,
    brokerEpoch: image.brokers.get(brokerId)!.brokerEpoch,
    copies: ends.map(endOffset => ({
      partition: 0,
      directoryId: directoryOf(brokerId),
      lastEpoch: 0,
      endOffset,
      transactions: []
    }))
  })
  const undelete = (reports: ReturnType<typeof report>[], more = {}) =>
    run(
      on,
      decideUndeleteStep(
        image,
        { kind: 'undelete', topicId, leaderEpoch: 0, name: 'a', acceptsLoss: false, reports, ...more },
        on.rules
      )
    ).refusal
  const entries = () => [...image.configResources()].filter(each => each.resourceType === UNDELETE_STATE.resourceType)
  return { on, image, before, topicId, report, undelete, entries }
}

test('only replicas with the longest log are in sync, in a new epoch', async t => {
  const { on, image, topicId, report, undelete, entries } = deleted()
  t.equal(undelete([report(1), report(2, 5), report(3, 6)]), null)
  shows(t, partition(on), { leader: 3, isr: [3], elr: [], leaderEpoch: 1, uncleanEpoch: -1 })
  t.strictSame([entries(), storeDeletionOf(image, topicId)], [[], null])
})

test('a replica on a removed broker moves to another one, if there is one', async t => {
  for (const replicas of [
    [1, 2],
    [1, 2, 3]
  ]) {
    const { on, image, report, undelete } = deleted(replicas)
    image.brokers.delete(2)
    t.equal(undelete([report(1, 5)]), null)
    shows(t, partition(on), { replicas: [1, 3], directories: [directoryOf(1), directoryOf(3)], isr: [1] })
  }
})

test('a replica that has not answered quarantines what it truncates later', async t => {
  const { on, report, undelete } = deleted()
  t.equal(undelete([report(1, 5), report(2, 5)]), null)
  shows(t, partition(on), { isr: [1, 2], leaderRecoveryState: 0, uncleanEpoch: 1 })
})

test('a broker that may have lost records leads only if the loss is accepted, or no other is awaited', async t => {
  const { on, report, undelete } = deleted()
  const ofEarlierProcess = report(1, 5)
  restartAs(on, 1, controllerFeatures(true))
  heartbeat(on, 1)
  t.match(undelete([ofEarlierProcess]), /on broker 1 and 2 and 3,/)
  t.match(undelete([report(1, 3)]), /on broker 2 and 3,/)
  t.match(undelete([report(1), report(2), report(3)]), /no replica that was in sync still has its files/)
  t.equal(undelete([report(1, 3)], { acceptsLoss: true }), null)
  shows(t, partition(on), { leader: 1, isr: [1], uncleanEpoch: 1 })
})

test('a single replica without files comes back empty, and a note says when that is normal', async t => {
  const { on, image, topicId, report } = deleted([1])
  const step = { kind: 'undelete', topicId, leaderEpoch: 0, name: 'a', acceptsLoss: false } as const
  t.strictSame(run(on, decideUndeleteStep(image, { ...step, reports: [report(1)] }, on.rules)), {
    refusal: null,
    notes: ['partition 0: empty, with no files on the disk; that is normal if nothing was ever written to it']
  })
})

test('a snapshot shows another name as a deletion and a creation', async t => {
  const { image, before, topicId, report, undelete } = deleted()
  t.match(undelete([report(1, 5)], { name: '__consumer_offsets' }), /internal topic/)
  undelete([report(1, 5)], { name: 'b' })
  const { deletedTopics, createdTopics } = deltaBetween(before, image)
  t.strictSame([deletedTopics.get(topicId)?.name, [...createdTopics]], ['a', [topicId]])
})

test('a purge reaches the store also when the topic is not soft-deleted any more', async t => {
  const { on, image, topicId, report, undelete } = deleted()
  run(on, decideUndeleteStep(image, { kind: 'drop', topics: [{ topicId, leaderEpoch: 7 }] }, on.rules))
  t.ok(isSoftDeleted(image, topicId), 'a step for another deletion is ignored')
  run(on, decideUndeleteStep(image, { kind: 'drop', topics: [{ topicId, leaderEpoch: 0 }] }, on.rules))
  t.match(undelete([report(1, 5)]), /no longer retained/)
  t.equal(storeDeletionOf(image, topicId)?.isPurged, false)
  run(on, decideUndeleteStep(image, { kind: 'purge', name: 'a', topicIds: [topicId] }, on.rules))
  t.equal(storeDeletionOf(image, topicId)?.isPurged, true)
})

test('a topic is kept beside the registration of an old release, and not beside Kafka', async t => {
  t.strictSame(deleted([1, 2, 3], OWN_FEATURES).entries(), deleted().entries())
  t.strictSame(deleted([1, 2, 3], KAFKA_FEATURES).entries(), [])
  const { on, entries } = deleted()
  t.equal(restartAs(on, 3, KAFKA_FEATURES).errorCode, 0)
  t.strictSame(entries(), [])
})
