// `moldau consume --group` in one group with a consumer of another client: they share the partitions, and no record is
// lost while members join and leave.

import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { committedOffsets, groupInfo } from '../../../clients/operations/requests/groups.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { end, launch, onLines } from '../../../scripts/kafka/process.ts'
import { CLI } from '../../harness/processes.ts'
import { createTopic, kafkaOf } from '../frame/kafkajs-client.ts'
import { type Checks, type Target, until } from '../frame/suite.ts'
import { type Group, groupIdOf, missing, type Stop, startMembers } from './group-members.ts'

/** Each client with its default strategies. The names differ from those in group-seek.ts, whose groups have offsets. */
const groups: readonly Group[] = [
  { name: 'shared-kafkajs', client: 'kafkajs' },
  { name: 'shared-java', client: 'java', strategy: 'RangeAssignor,CooperativeStickyAssignor' },
  { name: 'shared-librdkafka', client: 'librdkafka', strategy: 'range,roundrobin' }
]

const PARTITIONS = 4
const PAUSE_MS = 10

export async function checkSharedGroups(target: Target, checks: Checks): Promise<void> {
  for (const group of groups) {
    const name = `a group with moldau consume (${group.client})`
    const why = checks.wants(name) ? await missing(group, target) : null
    if (why !== null) checks.skip(name, why)
    else await checks.check(name, () => share(target, group), { limitMs: 120_000 })
  }
}

async function share(target: Target, group: Group): Promise<void> {
  const remote = await Remote.connect({ addresses: parseAddresses(target.bootstrap, 'bootstrap') })
  const topic = `${target.tag}-${group.name}`
  await createTopic(kafkaOf(target), topic, PARTITIONS)
  const scene = new Scene(target, group, topic, remote, await RecordWriter.open(remote))
  try {
    // The first member is the leader of the group, and computes the assignment. At first, the leader is the kafkajs,
    // Java or librdkafka consumer. After that consumer leaves, `moldau consume` is the leader.
    const stop = await scene.join()
    await scene.isShared(PARTITIONS)
    const first = scene.consume()
    await scene.isShared(2, 2)
    const second = scene.consume()
    await scene.isShared(1, 1, 2)
    end(first, 'SIGINT')
    await scene.isShared(2, 2)
    await stop()
    await scene.isShared(PARTITIONS)
    const stopAgain = await scene.join()
    await scene.isShared(2, 2)
    await scene.checkAllRead()
    end(second, 'SIGINT')
    await stopAgain()
  } finally {
    await scene.stopWriting()
    remote.close()
  }
}

/** A topic to which records are added all the time, and the offsets that the members of the group have read. */
class Scene {
  readonly #target: Target
  readonly #group: Group
  readonly #topic: string
  readonly #remote: Remote
  readonly #writer: RecordWriter
  readonly #timer: NodeJS.Timeout
  #written = 0
  readonly #read = Array.from({ length: PARTITIONS }, () => new Set<number>())

  constructor(target: Target, group: Group, topic: string, remote: Remote, writer: RecordWriter) {
    this.#target = target
    this.#group = group
    this.#topic = topic
    this.#remote = remote
    this.#writer = writer
    this.#timer = setInterval(() => void this.#write(), PAUSE_MS)
  }

  /** Starts a member of the other client. */
  join(): Promise<Stop> {
    return startMembers({
      target: this.#target,
      topicOf: () => this.#topic,
      groups: [this.#group],
      count: 1,
      onRead: ({ partition, first, last }) => {
        for (let offset = first; offset <= last; offset++) this.#read[partition]?.add(offset)
      }
    })
  }

  consume(): ChildProcess {
    const { bootstrap } = this.#target
    const words = ['--group', this.#groupId, '--from', 'start', '--output', 'json', '--bootstrap', bootstrap]
    const child = launch(process.execPath, [CLI, 'consume', this.#topic, ...words])
    child.stderr?.setEncoding('utf8').on('data', (text: string) => process.stderr.write(text))
    onLines(child, line => {
      const { partition, offset } = JSON.parse(line) as { partition: number; offset: number }
      this.#read[partition]?.add(offset)
    })
    return child
  }

  /** Waits until the members of the group have these numbers of partitions, one number per member. */
  async isShared(...counts: number[]): Promise<void> {
    await until(`members with ${counts.join(', ')} partitions`, 30_000, async () => {
      const { state, members } = await groupInfo(this.#remote, this.#groupId)
      const found = members.map(each => each.partitions.length).sort()
      return (state === 'Stable' && found.join() === counts.join()) || undefined
    })
  }

  async stopWriting(): Promise<void> {
    clearInterval(this.#timer)
    await this.#writer.flush()
  }

  async checkAllRead(): Promise<void> {
    await this.stopWriting()
    await until('all offsets are committed', 20_000, async () => {
      const committed = await committedOffsets(this.#remote, this.#groupId)
      return committed.filter(({ offset }) => offset === this.#written).length === PARTITIONS || undefined
    })
    const offsets = Array.from({ length: this.#written }, (_, offset) => offset)
    const lost = this.#read.flatMap((read, partition) =>
      offsets.filter(offset => !read.has(offset)).map(offset => `${partition}@${offset}`)
    )
    assert.deepEqual(lost, [])
  }

  get #groupId(): string {
    return groupIdOf(this.#target, this.#group.name)
  }

  async #write(): Promise<void> {
    this.#written++
    for (let partition = 0; partition < PARTITIONS; partition++) {
      await this.#writer.write({ topic: this.#topic, partition, key: null, value: Buffer.from('shared') })
    }
  }
}
