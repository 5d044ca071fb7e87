// After a node has voted for a new leader, it accepts no more records from the previous leader, because its vote
// depends on the end of its log. If a follower cannot use the leader's responses, it pauses before the next fetch.
import { test } from 'tap'
import { QuorumFollower } from '../../../broker/quorum/follower.ts'
import type { Job } from '../../../broker/quorum/runner.ts'
import { metadataBatch, snapshotBatches } from '../../../replication/metadata/batches.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import type { Input } from '../../../replication/quorum/inputs.ts'
import { TestClock } from '../../harness/clock.ts'
import { turns } from '../controller/fixture.ts'

type Options = ConstructorParameters<typeof QuorumFollower>[0]

type AtJob = (quorum: { epoch: number; leaderId: number; role: { kind: string } }) => void

function follower(atJob: AtJob, { answers = 1, isDamaged = false, snapshot = null as Buffer | null } = {}) {
  const quorum = { isController: true, epoch: 5, leaderId: 1, role: { kind: 'follower' }, highWatermark: 0 }
  const taken: number[] = []
  const inputs: Input[] = []
  const feature = recordAt(30, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 30 })
  const partition = {
    partitionIndex: 0,
    errorCode: 0,
    highWatermark: 1,
    currentLeader: { leaderId: 1, leaderEpoch: 5 },
    divergingEpoch: { epoch: -1, endOffset: -1 },
    snapshotId: { epoch: -1, endOffset: -1 },
    records: metadataBatch([feature], 5, 0)
  }
  if (snapshot) partition.snapshotId = { epoch: 5, endOffset: 9 }
  if (isDamaged) partition.records.writeUInt8(0xff, partition.records.length - 1)
  let asked = 0
  const clock = new TestClock(0)
  const lines: string[] = []
  const installed: number[] = []
  const piece = { errorCode: 0, size: snapshot?.length, position: 0, unalignedRecords: snapshot }
  const topics = [{ partitions: [piece] }]
  const answer = () => Promise.resolve({ errorCode: 0, responses: [{ partitions: [partition] }], topics })
  const parts = {
    quorum,
    addresses: { reportedIn() {} },
    clusterId: () => null,
    requestTimeoutMs: () => 1,
    fetchMaxBytes: () => 1,
    snapshotMaxBytes: () => 1 << 20,
    install: ({ records }: { records: readonly object[] }) => Promise.resolve(installed.push(records.length)),
    peers: {
      fetching: () => ({ send: () => (asked++ < answers ? answer() : new Promise(() => {})) }),
      answered: () => {},
      failed: () => {}
    },
    runner: {
      run(job: Job) {
        atJob(quorum)
        const given = job()
        if (!(given instanceof Promise)) inputs.push(...given)
      },
      settled: () => Promise.resolve(),
      take: (input: Input) => inputs.push(input)
    },
    log: {
      log: {
        flush: () => Promise.resolve(0),
        syncedEndOffset: 0,
        logStartOffset: 0,
        logEndOffset: 0,
        appendAsFollower: (bytes: Buffer) => taken.push(bytes.length)
      },
      lastEpoch: 0,
      votersRead: { kind: 'voters-read' },
      end: { logEndOffset: 1, lastEpoch: 5 }
    },
    onFetched: () => {},
    onAccepted: () => {},
    recoveryOffset: () => 0,
    clock,
    logger: { debug() {}, warn: (_: object, line: string) => lines.push(line), info() {} },
    onFailure: (error: unknown) => {
      throw error
    },
    committed: { announced: [] },
    history: { noteResponse() {} }
  } as unknown as Options
  return { follower: new QuorumFollower(parts), taken, inputs, clock, lines, asked: () => asked, installed }
}

test('a follower accepts metadata records from its leader only until it has voted for another node', async t => {
  const cases: [string, Parameters<typeof follower>[0], number][] = [
    ['follows on', () => {}, 1],
    [
      'voted in a later epoch',
      quorum => Object.assign(quorum, { epoch: 6, leaderId: -1, role: { kind: 'unattached' } }),
      0
    ],
    ['asks for pre-votes', quorum => Object.assign(quorum, { role: { kind: 'prospective' } }), 0],
    ['follows another', quorum => Object.assign(quorum, { epoch: 6, leaderId: 3 }), 0]
  ]
  for (const [name, atJob, count] of cases) {
    const { follower: one, taken, inputs } = follower(atJob)
    one.follow({ leaderId: 1, epoch: 5 })
    await turns()
    one.stop()
    t.equal(taken.length, count, name)
    t.equal(inputs.length, count * 3, `${name}: inputs of the quorum`)
  }
})

test('a follower repeats its fetch after an invalid response, with growing pauses', async t => {
  const { follower: one, clock, asked, inputs, lines } = follower(() => {}, { answers: 1000, isDamaged: true })
  one.follow({ leaderId: 1, epoch: 5 })
  await turns(50)
  t.equal(asked(), 1, 'the next request does not follow at once')
  for (let ms = 0; ms < 10_000; ms += 10) {
    clock.advance(10)
    await turns(1)
  }
  one.stop()
  t.ok(asked() >= 10 && asked() <= 40, `${asked()} requests in ten seconds`)
  t.strictSame([...new Set(lines)], ['quorum-fetch-unusable'])
  t.strictSame(inputs, [], 'an unusable response does not count as contact with the leader')
})

test('a follower does not install a damaged metadata snapshot, and fetches it again after a pause', async t => {
  const feature = recordAt(30, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 30 })
  const snapshot = Buffer.concat([...snapshotBatches([feature], { epoch: 5, lastContainedLogTimestamp: 0, nowMs: 0 })])
  const sound = follower(() => {}, { answers: 2, snapshot })
  sound.follower.follow({ leaderId: 1, epoch: 5 })
  await turns(50)
  t.strictSame([sound.installed, sound.lines], [[1], []])
  const flipped = Buffer.from(snapshot)
  flipped.writeUInt8(flipped.readUInt8(150) ^ 1, 150)
  for (const damaged of [snapshot.subarray(0, -1), flipped]) {
    const { follower: one, clock, asked, installed, lines } = follower(() => {}, { answers: 1000, snapshot: damaged })
    one.follow({ leaderId: 1, epoch: 5 })
    await turns(50)
    t.equal(asked(), 2, 'one Fetch and one FetchSnapshot')
    for (let ms = 0; ms < 5000; ms += 10) {
      clock.advance(10)
      await turns(1)
    }
    one.stop()
    t.ok(asked() >= 10 && asked() <= 40, `${asked()} requests in five seconds`)
    t.strictSame([...new Set(lines)], ['metadata-snapshot-unusable'])
    t.strictSame(installed, [])
  }
})
