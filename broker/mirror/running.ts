// One mirror on this broker, from its creation to its promotion: the connection to the source, and three kinds of rounds.
import type { Mirror } from '../../protocol/cluster/mirror.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { secretsOf } from '../../replication/metadata/mirror-state.ts'
import { isFirstBroker } from '../controller/first-broker.ts'
import type { MirrorContext, OwnTopic } from './context.ts'
import type { MirrorParts } from './parts.ts'
import { Copies } from './records/copies.ts'
import type { MirrorReport } from './reports.ts'
import { followAcls } from './rounds/acls.ts'
import { GroupCopies } from './rounds/groups.ts'
import { type Findings, MirrorSchedule, NO_FINDINGS } from './rounds/rounds.ts'
import { followTopics } from './rounds/topics.ts'
import { unseal } from './source/secrets.ts'
import { Source } from './source/source.ts'

/** Below the time limit of a command's request. */
const REFRESH_MS = 8000

export class RunningMirror implements MirrorContext {
  readonly parts: MirrorParts
  readonly topics: () => ReadonlyMap<string, OwnTopic>
  mirror: Mirror
  isRunning = true
  readonly #copies: Copies
  readonly #groups: GroupCopies
  readonly #rounds: Readonly<Record<'partitions' | 'topics' | 'groups', MirrorSchedule>>
  #source: Promise<Source> | null = null
  #secrets: string | null

  constructor(parts: MirrorParts, mirror: Mirror, topics: () => ReadonlyMap<string, OwnTopic>) {
    this.parts = parts
    this.mirror = mirror
    this.topics = topics
    this.#secrets = secretsOf(parts.metadata.image, mirror.name)
    this.#copies = new Copies(this, () => this.partitionsChanged())
    this.#groups = new GroupCopies(this)
    this.#rounds = {
      partitions: new MirrorSchedule(this, 'partitions', () => this.#copies.round().then(() => NO_FINDINGS)),
      topics: new MirrorSchedule(this, 'topics', () => this.#followTopics()),
      groups: new MirrorSchedule(this, 'groups', async () =>
        this.#isPaused ? NO_FINDINGS : await this.#groups.round()
      )
    }
    this.#hurry()
  }

  get work(): Omit<MirrorReport, 'mirror' | 'topics'> {
    return {
      partitions: this.#copies.reports,
      topicRound: this.#followsTopics ? this.#rounds.topics.report : null,
      groupRound: { ...this.#rounds.groups.report, ...this.#groups.figures },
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
    if (isMoved || secrets !== this.#secrets) this.#disconnect()
    else if (mirror.settings.isPaused) this.#copies.disconnect()
    this.mirror = mirror
    this.#secrets = secrets
    this.#hurry()
  }

  partitionsChanged(): void {
    this.#rounds.partitions.hurry()
  }

  /** Resolves when the report shows only what the source has said after this call, or else after a time limit. */
  refresh(): Promise<void> {
    const { topics, groups, partitions } = this.#rounds
    return new Promise(resolve => {
      const limit = this.parts.clock.after(REFRESH_MS, resolve)
      void topics.next().then(async () => {
        this.#copies.forgetEnds()
        await Promise.all([groups.next(), partitions.next()])
        limit.cancel()
        resolve()
      })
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
    const topics = await followTopics(this)
    const acls = await followAcls(this)
    return { obstacles: [...topics.obstacles, ...acls.obstacles], notes: [...topics.notes, ...acls.notes] }
  }

  #hurry(): void {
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
