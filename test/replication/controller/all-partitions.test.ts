// Tests that a decision is reused only for partitions that would get the same one by themselves.
import { test } from 'tap'
import { LOST_DIRECTORY, ResourceType } from '../../../protocol/constants.ts'
import { recordFor } from '../../../replication/controller/decision.ts'
import { changeAllPartitions } from '../../../replication/controller/partitions/all-partitions.ts'
import { partitionChange } from '../../../replication/controller/partitions/partition-change.ts'
import { type Partition, RECOVERING } from '../../../replication/metadata/partition.ts'
import type { DraftOfType } from '../../../replication/metadata/records.ts'
import { type ControllerState, cluster, directoryOf, idOf } from './cluster.ts'

type State = Partial<DraftOfType<'PartitionRecord'>>

const replicas = [1, 2, 3]
const USUAL = { replicas, isr: replicas, leader: 1, directories: replicas.map(directoryOf) }
const ORPHAN = { isr: [], leader: -1 }
/** Neighbours that differ in one field. */
const PAIRS: [State, State][] = [
  [{}, { leader: 3 }],
  [{}, { isr: [1, 3] }],
  [{}, { replicas: [1, 3, 2] }],
  [{}, { addingReplicas: [3] }],
  [{}, { removingReplicas: [1] }],
  [{}, { directories: [directoryOf(1), LOST_DIRECTORY, directoryOf(3)] }],
  [ORPHAN, { eligibleLeaderReplicas: [2] }],
  [ORPHAN, { lastKnownElr: [2] }],
  [{ ...ORPHAN, lastKnownElr: [2] }, { leaderRecoveryState: RECOVERING }]
]

const isLive = (id: number): boolean => id !== 1
const withoutFirst = ({ isr }: Partition) => ({ isr: isr.filter(isLive) })

function addTopic({ image }: ControllerState, name: string, states: readonly State[]): void {
  const topicId = idOf(name)
  image.apply(recordFor(image)('TopicRecord', { name, topicId }))
  for (const [partitionId, state] of states.entries()) {
    const fields = { ...USUAL, addingReplicas: [], removingReplicas: [], ...state, topicId, partitionId }
    image.apply(recordFor(image)('PartitionRecord', fields))
  }
}

test('the records are those of separate decisions, whatever tells two partitions apart', t => {
  const on = cluster(replicas, {
    isRefused: (id, topicId, index) => id === 2 && topicId === idOf('refused') && index === 1
  })
  const { image, rules } = on
  for (const [index, [first, other]] of PAIRS.entries()) addTopic(on, `pair-${index}`, [first, { ...first, ...other }])
  for (const name of ['refused', 'usual', 'strict']) addTopic(on, name, [{}, {}, {}])
  const setting = { resourceType: ResourceType.TOPIC, resourceName: 'strict', name: 'min.insync.replicas', value: '3' }
  image.apply(recordFor(image)('ConfigRecord', setting))
  const separate = [...image.topicsById.values()].flatMap(topic =>
    topic.partitions.flatMap((each, id) => partitionChange(image, topic, id, withoutFirst(each), rules, isLive) ?? [])
  )
  t.strictSame(changeAllPartitions(image, rules, isLive, withoutFirst), separate)
  t.end()
})

test('partitions in the same state are decided once', t => {
  const on = cluster(replicas)
  for (const name of ['a', 'b']) addTopic(on, name, [{}, { leaderEpoch: 5 }])
  let decisions = 0
  const records = changeAllPartitions(on.image, on.rules, isLive, partition => {
    decisions++
    return withoutFirst(partition)
  })
  t.strictSame([decisions, records.length], [1, 4])
  t.end()
})
