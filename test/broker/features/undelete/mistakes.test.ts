// Random mistakes and their runbooks (docs/running/undo.md), beside a producer and groups with a ledger. Each record is
// back, in its key's partition, and reaches each group once, or the dry run has named it. SEEDS=5,6 chooses the seeds.
import { type Test, test } from 'tap'
import { pause } from '../../../../clients/cluster/pause.ts'
import type { Effect } from '../../../../clients/operations/replace/effects.ts'
import { boundsOfAll } from '../../../../clients/operations/replace/replace.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { partitionOfKey } from '../../../../protocol/records/partitioner.ts'
import { run } from '../../../clients/commands/command-process.ts'
import { type SeededRandom, seededRandom } from '../../../harness/random.ts'
import { until } from '../../../harness/waiting.ts'
import { Bucket, IN_PACKS, Site, TIERED } from '../backup/fixture.ts'
import { Application, CLIENTS, type Group, type Written } from './application.ts'

const SEEDS = (process.env.SEEDS ?? '1,2,3,4,5').split(',').map(Number)
const SEND_INTERVAL_MS = 20
const topic = 'orders'
const SETTINGS = {
  ...IN_PACKS,
  'auto.create.topics.enable': true,
  'num.partitions': 1,
  'log.retention.check.interval.ms': 100,
  'log.initial.task.delay.ms': 0,
  'group.share.heartbeat.interval.ms': 300,
  'group.share.min.heartbeat.interval.ms': 300
}

class Story {
  readonly site: Site
  readonly random: SeededRandom
  readonly application: Application
  readonly partitions: number
  /** The numbers of the records that a snapshot or a soft-deleted topic has. No dry run may give these up. */
  readonly safe = new Set<number>()
  /** The first record after the last mistake, and the first one in a topic that was created again. */
  #undeletedFrom = 0
  #recreatedFrom: number | null = null

  constructor(site: Site, random: SeededRandom) {
    this.site = site
    this.random = random
    this.partitions = 2 + random.below(3)
    this.application = new Application(site, topic, CLIENTS[random.below(2)]!, random.below(2) === 0)
    for (const Kafka of CLIENTS) this.application.addConsumer(Kafka, random.below(2) === 0)
    this.application.addWorker()
  }

  async moldau(line: string): Promise<string> {
    const { code, out, err } = await run(this.site.cluster, line.split(' '))
    if (code !== 0) throw new Error(`${line}: ${err}`)
    return out
  }

  async snapshot(): Promise<string> {
    this.noteSafe()
    return new Date(await this.site.snapshot()).toISOString()
  }

  noteSafe(): void {
    for (const { number } of this.application.written.slice(this.#undeletedFrom)) this.safe.add(number)
  }

  /** Loses all records one to three times, and mostly takes a snapshot before. */
  async loseRecords(lose: () => Promise<unknown>): Promise<void> {
    for (let left = 1 + this.random.below(3); left > 0; left--) {
      await this.application.write(1 + this.random.below(10))
      if (this.random.below(4) > 0) await this.snapshot()
      await this.application.write(this.random.below(3))
      await lose()
      this.#undeletedFrom = this.application.written.length
    }
  }

  async expire(): Promise<void> {
    await this.site.set({ type: 'topic', name: topic }, { 'retention.ms': '1' })
    await until(async () =>
      (await boundsOfAll(this.site.remote, topic, this.partitions)).every(each => each.start === each.end)
    )
    await this.moldau(`config delete topic:${topic} retention.ms`)
  }

  async delete(): Promise<void> {
    await this.application.write(1 + this.random.below(10))
    await deleteEach(this.site.remote, [topic])
    this.#recreatedFrom = this.application.written.length
    const counts = () => this.site.all.map(each => each.metadata.image.topicsByName.get(topic)?.partitions.length)
    await until(() => !counts().includes(this.partitions))
  }

  isIn({ records }: Effect, { number, partition, offset }: Written): boolean {
    const isOfOther = this.#recreatedFrom !== null && (records?.of === 'present') !== number >= this.#recreatedFrom
    return !isOfOther && records?.partition === partition && offset >= records.from && offset < (records.to ?? Infinity)
  }
}

/** Each returns the command that undoes it. */
const MISTAKES: Record<string, (story: Story, restore: string) => Promise<string>> = {
  async 'a deletion'(story) {
    await story.delete()
    story.noteSafe()
    return `topic undelete ${topic} --replace`
  },
  async 'a trim'(story, restore) {
    await story.loseRecords(() => story.moldau(`topic trim ${topic} --before end`))
    return restore
  },
  async 'a wrong retention'(story, restore) {
    await story.loseRecords(() => story.expire())
    return restore
  },
  async 'a re-creation'(story) {
    // Running consumers would create the topic first.
    await Promise.all(story.application.groups.map(each => each.stop?.()))
    await story.delete()
    await story.site.create(topic, {}, 2 + story.random.below(3))
    story.noteSafe()
    return `topic undelete ${topic} --replace`
  },
  async 'a deletion that is undone from the backup'(story, restore) {
    await story.delete()
    return restore
  }
}

async function check(t: Test, story: Story, command: string): Promise<void> {
  const { application, site, partitions } = story
  const { groups, written } = application
  const { effects } = JSON.parse(await story.moldau(`${command} --dry-run -o json`)) as { effects: Effect[] }
  const known = written.length
  const handledBefore = groups.map(each => each.handled.length)
  const mustStop =
    application.usesStock &&
    site.all.length > 1 &&
    effects.some(each => each.reason.includes('use the former partitions'))
  if (mustStop) await application.stopProducer()
  let isDone = mustStop
  const recovery = story.moldau(command).finally(() => {
    isDone = true
  })
  const writing = async (): Promise<void> => {
    for (; !isDone; await pause(SEND_INTERVAL_MS)) await application.write(1)
  }
  await Promise.all([recovery, writing()])
  await Promise.all(groups.map(each => each.start()))
  await application.settle()

  // The groups here are fast enough, so a repetition that depends on their speed is not excused.
  const certain = effects.filter(each => !each.reason.startsWith('only if'))
  const isNamed = (kind: Effect['kind'], record: Written, group?: Group): boolean =>
    record.number < known &&
    certain.some(each => each.kind === kind && each.group === (group?.group ?? null) && story.isIn(each, record))
  const none = (what: string, isWrong: (record: Written) => boolean) =>
    t.strictSame(written.filter(isWrong), [], what, { effects })
  const stored = await site.cluster.records(topic)
  const copiesOf = ({ number }: Written) => stored.filter(each => each.text === String(number))
  none('each record is back once, or named', each => copiesOf(each).length !== 1 && !isNamed('missing', each))
  none('nothing that was saved is given up', each => story.safe.has(each.number) && copiesOf(each).length !== 1)
  none('each key is in its partition', each =>
    copiesOf(each).some(copy => copy.partition !== partitionOfKey(each.key, partitions))
  )
  for (const [at, group] of groups.entries()) {
    const before = new Set(group.handled.slice(0, handledBefore[at]))
    const after = new Set(group.handled.slice(handledBefore[at]))
    const isOvertaken = ({ key, number }: Written) =>
      written.slice(number + 1).some(each => each.key === key && before.has(each.number))
    // The jobs that retention has deleted from a queue wait for a redrive.
    const letters = group.type === 'share' ? await site.cluster.records(`dlq.${group.group}`) : []
    const reached = new Set([...group.handled, ...letters.map(each => Number(each.text))])
    none(`${group.group} gets each record`, each => copiesOf(each).length > 0 && !reached.has(each.number))
    none(
      `${group.group} repeats only what was named`,
      each => before.has(each.number) && after.has(each.number) && !isNamed('repeated', each, group)
    )
    none(
      `${group.group} gets late only what was named`,
      each =>
        !before.has(each.number) && after.has(each.number) && isOvertaken(each) && !isNamed('reordered', each, group)
    )
  }
}

for (const seed of SEEDS) {
  const all = Object.entries(MISTAKES)
  const [name, mistake] = all[seed % all.length]!
  test(`seed ${seed}: ${name}`, { timeout: 300_000 }, async t => {
    const random = seededRandom(seed)
    const uploads = random.below(2) === 0 && { 'moldau.remote.upload.max.age.ms': 1 }
    const site = await Site.start(t, new Bucket(), { ...SETTINGS, ...uploads }, 1 + 2 * random.below(2))
    const story = new Story(site, random)
    const { application } = story
    const mostGroups = () => application.groups.filter(() => random.below(4) > 0)
    await site.create(topic, random.below(3) === 0 ? TIERED : {}, story.partitions)
    try {
      await Promise.all(application.groups.map(each => each.start()))
      await application.settle()
      const goodTime = await story.snapshot()
      await Promise.all(mostGroups().map(each => each.stop?.()))
      const command = await mistake(story, `restore --topic ${topic} --at ${goodTime} --replace`)
      await application.write()
      await Promise.all(mostGroups().map(each => each.start()))
      await application.settle()
      await application.settle()
      await check(t, story, command)
    } finally {
      await application.stop()
    }
  })
}
