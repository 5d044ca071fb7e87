// The eligible leader replicas of a partition that is created while some of its brokers are away.
import { test } from 'tap'
import type { Mirror } from '../../../protocol/calls/mirror-description.ts'
import { createTopics, followTopic } from '../../../replication/controller/mirrors/mirror-topics.ts'
import { decideCreatePartitions, decideCreateTopics } from '../../../replication/controller/topics/topics.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { RECOVERED } from '../../../replication/metadata/partition.ts'
import { shows } from '../../harness/shows.ts'
import { type ControllerState, cluster, electLeaderless, heartbeat, idOf, partition, register, run } from './cluster.ts'

const MIN_ISR = 'min.insync.replicas'

function clusterWithout(...fenced: number[]): ControllerState {
  const on = cluster([1, 2, 3])
  for (const id of fenced) heartbeat(on, id, { wantFence: true })
  return on
}

function createOn(on: ControllerState, minIsr: string): ControllerState {
  const configs = [{ name: MIN_ISR, value: minIsr }]
  const topics = [{ name: 'a', numPartitions: 1, replicationFactor: 3, assignments: [], configs }]
  run(on, decideCreateTopics(on.image, { topics, validateOnly: false }, on.rules))
  return on
}

const elrsOf = ({ image }: ControllerState) => image.topicsByName.get('a')?.partitions.map(each => each.elr)

test('another replica takes over when a leader that could commit nothing loses its disk', async t => {
  const on = createOn(clusterWithout(2, 3), '2')
  register(on, 1, { incarnationId: idOf('second life'), directory: idOf('new disk') })
  heartbeat(on, 3)
  electLeaderless(on)
  shows(t, partition(on), { leader: 3, isr: [3], elr: [2], leaderRecoveryState: RECOVERED })
})

test('a replica that was never in sync does not replace a leader that may return, also after a snapshot', async t => {
  const created = createOn(clusterWithout(2, 3), '2')
  heartbeat(created, 1, { wantFence: true })
  const on = { ...created, image: new MetadataImage() }
  for (const record of created.image.records()) on.image.apply(record)
  for (const id of [2, 3]) heartbeat(on, id)
  electLeaderless(on)
  t.equal(partition(on).leader, -1)
  heartbeat(on, 1)
  electLeaderless(on)
  shows(t, partition(on), { leader: 1, elr: [2, 3], neverInSync: [2, 3] })
})

test('no replica is eligible if the others can commit without it', async t => {
  t.strictSame(elrsOf(createOn(clusterWithout(2, 3), '1')), [[]])
  t.strictSame(elrsOf(createOn(clusterWithout(3), '2')), [[]])
})

test('an added partition has eligible replicas too', async t => {
  const on = createOn(clusterWithout(3), '3')
  const topics = [{ name: 'a', count: 2, assignments: null }]
  run(on, decideCreatePartitions(on.image, { topics, validateOnly: false }, on.rules))
  t.strictSame(elrsOf(on), [[3], [3]])
})

test('a mirror that adds a partition and lowers min.insync.replicas in one step leaves no replica eligible', async t => {
  const on = clusterWithout(3)
  const mirror = { name: 'm', createdMs: 0 } as Mirror
  const copied = { name: 'a', sourceTopicId: idOf('source'), partitionCount: 1, settings: { [MIN_ISR]: '3' } }
  run(on, createTopics(on.image, mirror, [copied], { replicationFactor: 3 }, on.rules))
  const { topicId } = on.image.topicsByName.get('a')!
  // A broker that returns after a crash is not eligible, so the lower value finds nothing to clear.
  register(on, 3, { incarnationId: idOf('second life') })
  run(
    on,
    followTopic(on.image, mirror, topicId, { ...copied, partitionCount: 2, settings: { [MIN_ISR]: '1' } }, on.rules)
  )
  t.strictSame(elrsOf(on), [[], []])
})
