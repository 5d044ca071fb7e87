// The metadata that a recovery from a lost majority derives.
import { test } from 'tap'
import { ResourceType, UNASSIGNED_DIRECTORY } from '../../../protocol/constants.ts'
import { recordFor } from '../../../replication/controller/decision.ts'
import { initialFeatureRecords } from '../../../replication/controller/features/features.ts'
import { newPartition } from '../../../replication/controller/partitions/election.ts'
import { decideRestoreMinIsr, planRecovery } from '../../../replication/controller/recovery.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { RECOVERED, RECOVERING } from '../../../replication/metadata/partition.ts'
import { shows } from '../../harness/shows.ts'

const FACTS = {
  nodeId: 1,
  directoryIds: ['here'],
  end: { endOffset: 50, epoch: 3 },
  lostNodes: [2, 3],
  defaultMinIsr: 2,
  keepsMinIsr: false
}
const MIN_ISR = { resourceType: ResourceType.TOPIC, resourceName: 'orders', name: 'min.insync.replicas' }

const partitionOn = (directory: string, isr: number[]) =>
  newPartition([1, 2, 3], isr, [directory, UNASSIGNED_DIRECTORY, UNASSIGNED_DIRECTORY])
const partitionsOf = (image: MetadataImage) => image.topicsByName.get('orders')!.partitions
const minIsrOf = (image: MetadataImage) => image.configs(ResourceType.TOPIC, 'orders').get(MIN_ISR.name)

function cluster(): MetadataImage {
  const image = new MetadataImage()
  for (const record of initialFeatureRecords()) image.apply(record)
  image.apply(recordFor(image)('TopicRecord', { name: 'orders', topicId: 'A'.repeat(21).concat('w') }))
  partitionsOf(image).push(partitionOn('here', [2, 1]), partitionOn('here', [2, 3]), partitionOn('failed', [2, 1]))
  return image
}

test('the best surviving replicas may lead, and used numbers are skipped', async t => {
  const before = cluster()
  const { image, partitions } = planRecovery(before, FACTS)
  t.strictSame(
    partitions.map(each => each.state),
    ['in sync', 'out of sync', 'no replica']
  )
  shows(t, partitionsOf(image), [
    { leader: -1, isr: [], elr: [1], leaderRecoveryState: RECOVERED, leaderEpoch: 4000 },
    { leader: -1, isr: [], elr: [1], leaderRecoveryState: RECOVERING },
    { leader: -1, isr: [], elr: [1, 2] }
  ])
  t.equal(image.nextProducerId, 100_000_000)
  before.features.delete('eligible.leader.replicas.version')
  shows(t, partitionsOf(planRecovery(before, FACTS).image)[1], { isr: [1], elr: [] })
})

test('the default min.insync.replicas of three replicas is lowered too', async t => {
  t.equal(minIsrOf(planRecovery(cluster(), { ...FACTS, defaultMinIsr: 1 }).image), '1')
})

test('min.insync.replicas is lowered until the replicas are back, unless an operator decides', async t => {
  t.equal(minIsrOf(planRecovery(cluster(), { ...FACTS, keepsMinIsr: true }).image), undefined)
  for (const value of [undefined, '3']) {
    const { image } = planRecovery(planRecovery(cluster(), FACTS).image, FACTS)
    t.equal(minIsrOf(image), '1')
    t.strictSame(decideRestoreMinIsr(image).records, [])
    if (value) image.apply(recordFor(image)('ConfigRecord', { ...MIN_ISR, value }))
    partitionsOf(image).fill(partitionOn('here', [1, 2]))
    for (const record of decideRestoreMinIsr(image).records) image.apply(record)
    t.equal(minIsrOf(image), value)
    t.strictSame(decideRestoreMinIsr(image).records, [])
  }
})
