// Follows the source's topics: creates the copies of new ones, and passes on added partitions, settings and ACLs. No topic
// is ever deleted.
import type { CopiedTopic } from '../../../../replication/controller/mirrors/mirror-topics.ts'
import type { MirrorContext } from '../context.ts'
import { Pace } from '../pace.ts'
import type { SourceMetadata } from '../source/source.ts'
import { change } from '../steps.ts'
import { followAcls } from './acls.ts'
import { followGroupSettings } from './group-settings.ts'
import { KnownSettings } from './known-settings.ts'
import { type Findings, NO_FINDINGS, obstaclesOf } from './rounds.ts'
import { planTopics, replicationOf } from './topic-plan.ts'

/** Keep a step far below the size limit of a batch of the metadata log. */
const TOPICS_PER_STEP = 100
const PARTITIONS_PER_STEP = 2000

export class TopicCopies {
  readonly pace: Pace
  readonly #context: MirrorContext
  readonly #ofTopics: KnownSettings
  readonly #ofGroups: KnownSettings
  #findings = NO_FINDINGS
  #listedMs = 0

  constructor(context: MirrorContext) {
    this.#context = context
    this.pace = new Pace(context.parts)
    this.#ofTopics = new KnownSettings(context.parts, 'TOPIC')
    this.#ofGroups = new KnownSettings(context.parts, 'GROUP')
  }

  /** The next round asks for everything. */
  forget(): void {
    this.pace.hurry()
    this.#ofTopics.forget()
    this.#ofGroups.forget()
  }

  async round(): Promise<Findings> {
    const context = this.#context
    const source = await context.source()
    if (this.pace.isDue) {
      const beganMs = context.parts.clock.monotonicMs()
      const answered = this.pace.begin()
      const metadata = await source.metadata(null)
      const { obstacles, notes } = await followTopics(context, metadata, this.#ofTopics)
      this.#findings = { obstacles, notes: [...notes, ...(await followGroupSettings(context, this.#ofGroups))] }
      this.#listedMs = beganMs
      answered(metadata.topics.reduce((sum, each) => sum + each.partitions.length, 0))
    } else {
      await source.metadata([])
      // A permission that was taken away does not wait for the next list of topics.
      if ((await followAcls(context, [])).obstacles.length > 0) this.pace.hurry()
    }
    return { ...this.#findings, readMs: this.#listedMs }
  }
}

export async function followTopics(
  context: MirrorContext,
  metadata: SourceMetadata,
  known: KnownSettings
): Promise<Findings> {
  const { parts, mirror } = context
  const plan = await planTopics(
    { parts, mirror, source: await context.source(), known, topics: () => context.topics() },
    metadata
  )
  // No record arrives before the ACLs that guard it.
  const acls = await followAcls(
    context,
    plan.created.map(each => each.name)
  )
  const obstacles = [...plan.obstacles, ...acls.obstacles]
  const replication = replicationOf(parts, mirror.settings)
  for (const topics of acls.obstacles.length > 0 ? [] : stepsOf(plan.created)) {
    const refusals = await change(parts, mirror, { kind: 'create-topics', topics, ...replication })
    const made = context.topics()
    obstacles.push(...obstaclesOf(topics.find(each => !made.has(each.name))?.name ?? null, refusals))
    for (const { name, partitionCount } of topics.filter(each => made.has(each.name)))
      parts.logger.info({ mirror: mirror.name, topic: name, partitions: partitionCount }, 'mirror-topic-created')
  }
  for (const each of plan.reversed) {
    const refusals = await change(parts, mirror, { kind: 'reverse-topic', ...each })
    obstacles.push(...obstaclesOf(each.topic.name, refusals))
    if (refusals.length === 0)
      parts.logger.info({ mirror: mirror.name, topic: each.topic.name }, 'mirror-topic-reversed')
  }
  for (const each of plan.changed)
    obstacles.push(...obstaclesOf(each.topic.name, await change(parts, mirror, { kind: 'follow-topic', ...each })))
  return { obstacles, notes: [...plan.notes, ...acls.notes] }
}

function* stepsOf(topics: readonly CopiedTopic[]): Generator<CopiedTopic[]> {
  let step: CopiedTopic[] = []
  let partitions = 0
  for (const topic of topics) {
    if (
      step.length > 0 &&
      (step.length === TOPICS_PER_STEP || partitions + topic.partitionCount > PARTITIONS_PER_STEP)
    ) {
      yield step
      step = []
      partitions = 0
    }
    step.push(topic)
    partitions += topic.partitionCount
  }
  if (step.length > 0) yield step
}
