// One mirror on this broker, from its creation to its promotion: the connection to the source, and three kinds of rounds.

import type { MirrorReport } from '../../../protocol/calls/mirror.ts'
import type { Mirror } from '../../../protocol/calls/mirror-description.ts'
import { ignoreFailure, MoldauError } from '../../../protocol/failure.ts'
import { secretsOf } from '../../../replication/metadata/mirror-state.ts'
import { isFirstBroker } from '../../controller/first-broker.ts'
import type { Job } from '../backup/jobs.ts'
import type { MirrorContext, OwnTopic } from './context.ts'
import type { MirrorParts } from './parts.ts'
import type { Matcher } from './patterns.ts'
import { Copies } from './records/copies.ts'
import { GroupCopies } from './rounds/groups.ts'
import { KnownSettings } from './rounds/known-settings.ts'
import { type Findings, MirrorSchedule, NO_FINDINGS } from './rounds/rounds.ts'
import { followTopics, TopicCopies } from './rounds/topics.ts'
import { unseal } from './source/secrets.ts'
import { Source } from './source/source.ts'

/** Below the time limit of a command's request. */
const REFRESH_MS = 8000

export class RunningMirror implements MirrorContext {
  readonly parts: MirrorParts
  readonly topics: () => ReadonlyMap<string, OwnTopic>
  readonly groups: GroupCopies
  mirror: Mirror
  isRunning = true
  readonly #copies: Copies
  readonly #topics: TopicCopies
  readonly #rounds: Readonly<Record<'partitions' | 'topics' | 'groups', MirrorSchedule>>
  #source: Promise<Source> | null = null
  #secrets: string | null
  #bytesAtLastGroups = 0

  constructor(parts: MirrorParts, mirror: Mirror, topics: () => ReadonlyMap<string, OwnTopic>) {
    this.parts = parts
    this.mirror = mirror
    this.topics = topics
    this.#secrets = secretsOf(parts.metadata.image, mirror.name)
    this.#copies = new Copies(this, () => this.partitionsChanged())
    this.#topics = new TopicCopies(this)
    this.groups = new GroupCopies(this)
    this.#rounds = {
      partitions: new MirrorSchedule(this, 'partitions', () => this.#copies.round().then(() => NO_FINDINGS)),
      topics: new MirrorSchedule(this, 'topics', () => this.#followTopics()),
      groups: new MirrorSchedule(this, 'groups', () => this.#followGroups())
    }
    this.#hurry()
  }

  workFor(isChosen: Matcher): Omit<MirrorReport, 'mirror' | 'topics' | 'promoted'> {
    return {
      partitions: this.#copies.reports.filter(each => isChosen(each.topic)),
      topicRound: this.#followsTopics ? this.#rounds.topics.reportFor(isChosen) : null,
      groupRound: { ...this.#rounds.groups.reportFor(isChosen), ...this.groups.figuresFor(isChosen) },
      copiedBytes: this.#copies.copiedBytes
    }
  }

  source(): Promise<Source> {
    this.#source ??= this.#open()
    return this.#source
  }

  update(mirror: Mirror): void {
    const secrets = secretsOf(this.parts.metadata.image, mirror.name)
    const isMoved = JSON.stringify(mirror.settings.from) !== JSON.stringify(this.mirror.settings.from)
    if (isMoved || mirror.sourceClusterId !== this.mirror.sourceClusterId || secrets !== this.#secrets)
      this.#disconnect()
    else if (mirror.settings.isPaused) this.#copies.disconnect()
    this.mirror = mirror
    this.#secrets = secrets
    this.#hurry()
  }

  /** A copy was created or deleted here. */
  topicsChanged(): void {
    this.#topics.pace.hurry()
    this.groups.pace.hurry()
  }

  /** Returns those of the names that the source has, and begins to create their copies. */
  async copyNow(names: readonly string[]): Promise<string[]> {
    const metadata = await (await this.source()).metadata(names)
    const found = metadata.topics.filter(each => each.partitions.length > 0).map(each => each.name!)
    if (found.length > 0 && !this.#isPaused)
      followTopics(this, metadata, new KnownSettings(this.parts, 'TOPIC')).catch(ignoreFailure)
    return found
  }

  partitionsChanged(): void {
    this.#rounds.partitions.hurry()
  }

  /** Resolves when the report shows only what the source has said after this call, or else after a time limit. */
  refresh(): Promise<void> {
    const { topics, partitions } = this.#rounds
    return new Promise(resolve => {
      const limit = this.parts.clock.after(REFRESH_MS, resolve)
      this.#topics.forget()
      void topics.next().then(async () => {
        this.#copies.forgetEnds()
        await Promise.all([this.refreshGroups(), partitions.next()])
        limit.cancel()
        resolve()
      })
    })
  }

  /** Resolves after the groups have been read and committed again. */
  refreshGroups(): Promise<void> {
    this.groups.pace.hurry()
    return this.#rounds.groups.next()
  }

  /** Other reads of the source share the mirror's rate. */
  whenRateAllows(bytes: number, job: Pick<Job, 'check'>): Promise<void> {
    const { limit } = this.#copies
    return limit.pace(bytes, () => {
      job.check()
      return limit.perSecond
    })
  }

  stop(): void {
    this.isRunning = false
    this.#disconnect()
    for (const rounds of Object.values(this.#rounds)) rounds.stop()
  }

  get #isPaused(): boolean {
    return this.mirror.settings.isPaused
  }

  /** Two brokers may believe this for a moment. The controller takes each step only once. */
  get #followsTopics(): boolean {
    return isFirstBroker(this.parts)
  }

  async #followTopics(): Promise<Findings> {
    if (!this.#followsTopics || this.#isPaused) return NO_FINDINGS
    return await this.#topics.round()
  }

  async #followGroups(): Promise<Findings> {
    // Commits follow new records.
    if (this.#copies.copiedBytes > this.#bytesAtLastGroups) this.groups.pace.hurry()
    this.#bytesAtLastGroups = this.#copies.copiedBytes
    return this.#isPaused ? NO_FINDINGS : await this.groups.round()
  }

  #hurry(): void {
    this.topicsChanged()
    for (const rounds of Object.values(this.#rounds)) rounds.hurry()
  }

  async #open(): Promise<Source> {
    const { network, clock, config } = this.parts
    const { name, settings, sourceClusterId: clusterId } = this.mirror
    if (!this.isRunning || this.#secrets === null) throw new MoldauError('ERR_CLOSED', 'the mirror has stopped')
    const properties = unseal(this.#secrets, config.get('moldau.mirror.secret') ?? '')
    return await Source.open({ name, from: settings.from, clusterId, properties, network, clock })
  }

  #disconnect(): void {
    this.#copies.disconnect()
    this.#source?.then(
      source => source.close(),
      () => {}
    )
    this.#source = null
  }
}
