// `moldau group seek` on running groups: after each of many seeks, every member continues from the new offset, and no
// commit of a member undoes the seek. The members read and commit all the time, because records are produced all the
// time. Only the members of the idle group have read everything when the next seek comes.

import assert from 'node:assert/strict'
import { partitionFor } from '../../../broker/coordination/placement.ts'
import { decodeRecord, type GroupRecord } from '../../../broker/groups/state/records.ts'
import { ledBounds } from '../../../clients/operations/group-positions.ts'
import { applySeek, planSeek } from '../../../clients/operations/group-seek.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { groupInfo } from '../../../clients/operations/requests/groups.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { excuseGroups } from '../frame/health.ts'
import { createTopic, kafkaOf } from '../frame/kafkajs-client.ts'
import { type Checks, type Target, until } from '../frame/suite.ts'
import { type Group, groupIdOf, missing, startMembers } from './group-members.ts'
import { Progress, undoneSeeks } from './seek-progress.ts'

const groups: readonly Group[] = [
  { name: 'kafkajs', client: 'kafkajs' },
  { name: 'kafkajs-idle', client: 'kafkajs', isIdle: true },
  { name: 'java-eager', client: 'java', strategy: 'RangeAssignor' },
  { name: 'java-cooperative', client: 'java', strategy: 'CooperativeStickyAssignor' },
  { name: 'java-static', client: 'java', strategy: 'RangeAssignor', isStatic: true },
  { name: 'java-consumer-protocol', client: 'java' },
  { name: 'librdkafka-eager', client: 'librdkafka', strategy: 'range' },
  { name: 'librdkafka-cooperative', client: 'librdkafka', strategy: 'cooperative-sticky' }
]

/** What a seek may take on average before the check of its group is given up. The measured times are only printed. */
const MEAN_SEEK_MS = 10_000
const GIVE_UP_MS = 60_000
/** The records in each partition before the first seek. */
const RECORDS = 1_000
const PAUSE_MS = 100
const GROUP_RECORDS = '__consumer_offsets'

export async function checkSeeks(target: Target, checks: Checks): Promise<void> {
  if (target.kind === 'kafka') return checks.notApplicable('seeks', 'only moldau moves a group that runs')
  const wanted: Group[] = []
  for (const group of groups.filter(each => checks.wants(nameOf(each)))) {
    const why = await missing(group, target)
    if (why === null) wanted.push(group)
    else checks.skip(nameOf(group), why)
  }
  if (wanted.length === 0) return
  // Each seek replaces all members, and there are several within seconds.
  await excuseGroups(target, ...wanted.map(each => `${target.tag}-${each.name}`))
  const remote = await Remote.connect({ addresses: parseAddresses(target.bootstrap, 'bootstrap') })
  const members = target.fast ? 2 : 3
  const load = await Load.start(target, remote, members)
  try {
    // The groups spend most of their time waiting, so they seek concurrently.
    await checkGroups({ target, remote, load, checks, members }, wanted)
  } finally {
    await load.stop()
    remote.close()
  }
}

const nameOf = ({ name }: Group): string => `seeks (${name})`

interface Scene {
  readonly target: Target
  readonly remote: Remote
  readonly load: Load
  readonly checks: Checks
  /** The number of members in each group. Each member has one partition. */
  readonly members: number
}

/** Two topics with records in all partitions. Records are added to the first topic all the time. */
class Load {
  readonly busy: string
  readonly idle: string
  readonly #partitions: number
  readonly #writer: RecordWriter
  readonly #timer: NodeJS.Timeout

  private constructor(writer: RecordWriter, partitions: number, busy: string, idle: string) {
    this.#partitions = partitions
    this.#writer = writer
    this.busy = busy
    this.idle = idle
    this.#timer = setInterval(() => void this.#write(busy), PAUSE_MS)
  }

  static async start(target: Target, remote: Remote, partitions: number): Promise<Load> {
    const topics = [`${target.tag}-seek-busy`, `${target.tag}-seek-idle`] as const
    for (const topic of topics) await createTopic(kafkaOf(target), topic, partitions)
    const load = new Load(await RecordWriter.open(remote, { compression: 'none' }), partitions, ...topics)
    for (const topic of topics) for (let i = 0; i < RECORDS; i++) await load.#write(topic)
    await load.#writer.flush()
    return load
  }

  /** Adds records to the idle topic, because kafkajs stops only after its fetch has ended. */
  async endFetches(): Promise<void> {
    await this.#write(this.idle)
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await this.#writer.flush()
  }

  async #write(topic: string): Promise<void> {
    for (let partition = 0; partition < this.#partitions; partition++) {
      await this.#writer.write({ topic, partition, key: null, value: Buffer.from('seek') })
    }
  }
}

async function checkGroups(scene: Scene, wanted: readonly Group[]): Promise<void> {
  const { target, load, checks, members } = scene
  const progress = new Map(wanted.map(({ name }) => [name, new Progress(members)]))
  const stop = await startMembers({
    target,
    topicOf: ({ isIdle }) => (isIdle ? load.idle : load.busy),
    groups: wanted,
    count: members,
    onRead: range => progress.get(range.group)?.read(range, performance.now())
  })
  try {
    await Promise.all(
      wanted.map(async group => {
        // An idle kafkajs client takes more than 3 seconds, because it sends its heartbeats only between fetches.
        const seeks = target.fast ? (group.isIdle ? 2 : 3) : 100
        await checks.check(nameOf(group), () => moveOften(scene, group, progress.get(group.name) as Progress, seeks), {
          limitMs: 2 * GIVE_UP_MS + seeks * MEAN_SEEK_MS
        })
      })
    )
  } finally {
    const stopped = stop()
    await load.endFetches()
    await stopped
  }
}

async function moveOften(scene: Scene, group: Group, progress: Progress, seeks: number): Promise<void> {
  const { target, remote, members: count } = scene
  const groupId = groupIdOf(target, group.name)
  await until(`one partition for each member of ${group.name}`, GIVE_UP_MS, async () => {
    const { state, members } = await groupInfo(remote, groupId)
    const isShared = members.length === count && members.every(({ partitions }) => partitions.length === 1)
    return (state === 'Stable' && isShared) || undefined
  })
  const times: number[] = []
  for (let i = 0; i < seeks; i++) {
    // Waits until all members have read past every seek target. Otherwise a member could reach the next target by
    // ordinary reading, and it would look as if the seek had moved it there.
    await until(`${group.name} beyond all places`, GIVE_UP_MS, () => progress.hasReached(RECORDS) || undefined)
    // Each target offset is far from the previous one.
    const offset = 1 + ((i * 300) % (RECORDS - 200))
    const info = await groupInfo(remote, groupId)
    const moves = await planSeek(remote, info, { to: { kind: 'offset', offset } })
    assert.equal(moves.length, count)
    progress.begin(offset, performance.now())
    await applySeek(remote, info, moves)
    const continued = () => progress.slowestMs
    const slowestMs = await until('', GIVE_UP_MS, continued).catch(() => Infinity)
    times.push(slowestMs)
    assert.ok(slowestMs <= GIVE_UP_MS, `${i + 1}. ${progress}`)
    assert.deepEqual(progress.faults, [])
  }
  const worst = Math.round(Math.max(...times))
  const median = Math.round(times.sort((a, b) => a - b)[seeks >> 1] ?? 0)
  console.log(
    `# ${group.name}: ${seeks} seeks, the slowest member continued after ${median} ms (median), ${worst} ms (worst)`
  )
  assert.deepEqual(undoneSeeks(await groupRecords(remote, groupId), count), [])
}

/** All records that the coordinator has stored for a group. */
async function groupRecords(remote: Remote, groupId: string): Promise<readonly GroupRecord[]> {
  const [topic] = await topicsOf(remote, [GROUP_RECORDS])
  const at = { topic: GROUP_RECORDS, partition: partitionFor(groupId, topic?.partitions.length ?? 0) }
  const [bounds] = (await ledBounds(remote, [at])).values()
  const to = bounds?.end ?? 0
  const found: GroupRecord[] = []
  for await (const { records } of readSpans(remote, [{ ...at, from: 0, to }])) {
    for (const { key, value } of records) {
      const record = key === null ? null : decodeRecord(Buffer.from(key), value && Buffer.from(value))
      if (record?.group === groupId) found.push(record)
    }
  }
  return found
}
