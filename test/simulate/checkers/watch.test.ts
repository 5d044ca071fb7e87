// The watch follows a quorum of five voters. The test sets the state that each node shows after an event.
import { test } from 'tap'
import { History } from '../../../clients/simulate/checkers/replicas/history.ts'
import { voterKey } from '../../../clients/simulate/checkers/replicas/voter-keys.ts'
import { type ReplicaView, Watch, type Watched } from '../../../clients/simulate/checkers/watch.ts'
import { setBaseOffset } from '../../../protocol/records/batch.ts'
import { votersBatch } from '../../../replication/metadata/batches.ts'
import { voterOf } from '../../../replication/quorum/voters.ts'

const IDS = [1, 2, 3, 4, 5]
const EPOCH = 1
const directoryOf = (id: number) => `${String(id).repeat(21)}A`
const keyOf = (id: number) => voterKey(id, directoryOf(id))

/** The voter sets of the log, by offset. The first and the last set have majorities without a common voter. */
const SETS = [IDS, [1, 2, 3, 4], [1, 2, 3]]
const BATCHES = SETS.map((ids, offset) => {
  const voters = ids.map(id => voterOf(id, directoryOf(id), []))
  const bytes = votersBatch(voters, false, EPOCH, 0)
  setBaseOffset(bytes, 0, offset)
  return bytes
})

interface Shown {
  /** The node has synced its log up to this offset. */
  readonly end: number
  readonly highWatermark: number
  /** An 'elected' node leads the quorum, but its controller is not active yet. */
  readonly role: 'follower' | 'elected' | 'active' | 'resigned'
}

function nodeOf(nodeId: number, { end, highWatermark, role }: Shown): Watched {
  const bytes = Buffer.concat(BATCHES.slice(0, end))
  const readAt = (_: string, into: Buffer, position: number) => bytes.copy(into, 0, position)
  const ends = { logStartOffset: 0, logEndOffset: end, writtenEndOffset: end, durableEndOffset: end }
  const segments = [{ baseOffset: 0, file: { path: 'log' }, writtenBytes: bytes.length }]
  const replica: ReplicaView = {
    topicPartition: { topic: '__cluster_metadata', partition: 0 },
    isLeader: role === 'active',
    leaderEpoch: EPOCH,
    highWatermark,
    lastStableOffset: highWatermark,
    log: { state: { ...ends, segments, isOffline: false, options: { directory: 'data' } } }
  }
  const electedBy = role === 'elected' || role === 'active' ? IDS : []
  const voters = (SETS[end - 1] as number[]).map(keyOf)
  const quorum = { self: keyOf(nodeId), voters, epoch: EPOCH, votedId: 1, electedBy, logEndOffset: end }
  const noImage = { image: null, imageVersion: -1, imageParts: () => ({}) }
  return { nodeId, life: 1, replicas: () => [replica], quorum, readAt, durableAt: readAt, ...noImage }
}

/** Node 1 leads, and has appended the second voter set. Of the other nodes, only `holders` have that set. */
function watchWith(holders: readonly number[], role: Shown['role'] = 'active'): Watch {
  const watch = new Watch({ nodeIds: IDS, history: new History(), topics: new Set(), unwatched: new Set(), copies: 2 })
  const highWatermark = role === 'active' ? 1 : -1
  for (const id of IDS.slice(1)) {
    watch.look(nodeOf(id, { end: holders.includes(id) ? 2 : 1, highWatermark: -1, role: 'follower' }))
  }
  watch.look(nodeOf(1, { end: 2, highWatermark, role }))
  return watch
}

const resignedAt = (highWatermark: number) => nodeOf(1, { end: 3, highWatermark, role: 'resigned' })

test('a leader may commit a voter change, append the next one and resign within one event', async t => {
  for (const role of ['active', 'elected'] as const) {
    const watch = watchWith([2, 3], role)
    t.doesNotThrow(() => watch.look(resignedAt(2)), role)
    t.strictSame(watch.voters.committed, [1, 2, 3, 4].map(keyOf))
  }
})

test('the last event of a leader is checked like any other', async t => {
  t.throws(() => watchWith([2, 3]).look(resignedAt(1)), /^one-majority: /, 'the previous change is not committed')
  t.throws(() => watchWith([]).look(resignedAt(2)), /^voter-majority: /, 'no majority has the committed change')
})

test('the high watermark of a follower commits nothing', async t => {
  const follower = nodeOf(2, { end: 3, highWatermark: 2, role: 'follower' })
  t.throws(() => watchWith([2, 3]).look(follower), /^one-majority: /)
})
