// The clients of the target: the operator of the mirror, who runs the code of `moldau mirror`, and an application that
// writes after the promotion.
import type { MirrorRequest } from '../../../protocol/calls/mirror.ts'
import { DEFAULT_MIRROR_SETTINGS, type MirrorSettings, type Stop } from '../../../protocol/calls/mirror-description.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { promote } from '../../operations/mirror/promotion.ts'
import { askAny, type MirrorCluster, mirrorCluster, surveyMirrors } from '../../operations/mirror/requests.ts'
import { isCompacted, type MirroredTopics, OWN_VALUE, TOPICS, type Topic } from '../checkers/mirrored-topics.ts'
import { requestsOf } from '../models/admin/balancer.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { Courier } from '../world/courier.ts'
import { type Mix, tombstoneMsOf } from '../world/mirror-mix.ts'
import { demand } from '../world/violation.ts'
import type { Side } from './side.ts'
import { GROUP, write } from './source-clients.ts'

const NAME = 'standby'
const RETRY_MS = 500
const PROMOTION_MS = 20_000

export class TargetClients {
  /** How often a stopped partition was mended. */
  remedies = 0
  /** Why the command that is being repeated has failed. */
  failure: string | null = null
  readonly #side: Side
  readonly #courier: Courier
  readonly #copies: MirroredTopics
  readonly #mix: Mix

  constructor(side: Side, copies: MirroredTopics, mix: Mix) {
    this.#side = side
    this.#courier = new Courier(side.room, 'operator')
    this.#copies = copies
    this.#mix = mix
  }

  async create(source: Side, own: Partial<MirrorSettings>): Promise<void> {
    const settings = { ...DEFAULT_MIRROR_SETTINGS, from: [...source.room.bootstrap.values()], topics: '*', ...own }
    await this.#persist(() =>
      this.#ask({ action: 'create', name: NAME, settings, properties: {}, validateOnly: false })
    )
  }

  /** Writes to a mirrored topic, which must be refused. */
  async tryToWrite(): Promise<void> {
    const end = await write(this.#courier, 'trimmed', this.#records('too early'))
    demand(end === null, 'mirror-prefix', () => `a write to a mirrored topic was acknowledged below offset ${end}`)
  }

  /** Accepts the loss of dropped records, or else deletes a stopped topic so that it is copied anew. */
  async mend(): Promise<void> {
    const partitions = (await this.#reports().catch(this.#failed))?.flatMap(each => each.partitions) ?? []
    // An acceptance covers all topics, and would leave deleted keys in the compacted ones.
    const acceptsLosses = this.#mix.includes('accepts-losses') && !this.#mix.includes('backlog')
    for (const { topic, stop } of partitions) {
      if (stop === null || (topic !== 'lossy' && stop.reason === 'truncated')) continue
      demand(this.#isJustified(topic, stop), 'mirror-stops', () => `${topic} has stopped: ${stop.message}`)
      if (this.#copies.promoted.has(topic)) continue
      this.remedies++
      if (topic === 'trimmed' && acceptsLosses) {
        this.#copies.acceptsLosses = true
        await this.#ask({ action: 'accept-losses', name: NAME }).catch(this.#failed)
      } else await this.#side.delete(topic)
    }
  }

  #isJustified(topic: string, { reason }: Stop): boolean {
    if (topic === 'lossy') return reason === 'truncated'
    if (topic === 'trimmed') return reason === 'dropped'
    if (!isCompacted(topic) || !['compacted', 'lost-marker'].includes(reason)) return false
    // A leader can only estimate how long its copy was behind.
    return this.#copies.behindMsOf(topic, this.#side.room.clock.nowMs()) > tombstoneMsOf(this.#mix) / 2
  }

  /** Without `topics`, it ends the mirror. */
  async promote(topics?: readonly Topic[]): Promise<void> {
    const isForced = this.#mix.includes('forced')
    const beforeOpening = (): void => {
      for (const topic of topics ?? TOPICS) this.#copies.promoted.add(topic)
    }
    await this.#persist(async () => {
      if (!isForced) await this.mend()
      return await promote(this.#cluster, NAME, { topics, isForced, timeoutMs: PROMOTION_MS, beforeOpening })
    })
  }

  /** Those of `topics` that were promoted at the offset at which their source still ends. */
  async reversibleAmong(topics: readonly Topic[]): Promise<Topic[]> {
    const promoted = (await this.#persist(() => this.#reports())).flatMap(each => each.promoted)
    return topics.filter(topic =>
      promoted.some(({ name, ends }) => name === topic && ends?.[0] === this.#copies.sourceEndOf(topic))
    )
  }

  async writeOwn(topic: Topic): Promise<void> {
    const courier = new Courier(this.#side.room, 'application')
    while ((await write(courier, topic, this.#records(OWN_VALUE))) === null) await pause(courier.room.clock, RETRY_MS)
    courier.close()
  }

  async groupOffset(): Promise<Offset> {
    const link = new CoordinatorLink(this.#courier, GROUP)
    for (; ; await pause(this.#courier.room.clock, RETRY_MS)) {
      const response = await link.ask(offsetFetch, 7, {
        groupId: GROUP,
        topics: [{ name: 'plain', partitionIndexes: [0] }],
        requireStable: true
      })
      if (response?.errorCode === ErrorCode.NONE) return response.topics[0]!.partitions[0]!.committedOffset
      link.nodeId = -1
    }
  }

  get #cluster(): MirrorCluster {
    const { clock } = this.#courier.room
    return mirrorCluster(requestsOf(this.#courier), { sleep: ms => pause(clock, ms), nowMs: () => clock.monotonicMs() })
  }

  #records(value: string) {
    return [
      { timestamp: Math.floor(this.#courier.room.clock.nowMs()), key: Buffer.from('key'), value: Buffer.from(value) }
    ]
  }

  #ask(request: MirrorRequest): Promise<unknown> {
    return askAny(requestsOf(this.#courier), request)
  }

  async #reports() {
    return (await surveyMirrors(this.#cluster)).answers.flatMap(each => each.mirrors)
  }

  readonly #failed = (error: unknown): null => {
    if (!isFailure(error)) throw error
    this.failure = error.message
    return null
  }

  async #persist<T>(work: () => Promise<T>): Promise<T> {
    for (; ; await pause(this.#courier.room.clock, RETRY_MS)) {
      const result = await work().catch(this.#failed)
      if (result === null) continue
      this.failure = null
      return result
    }
  }
}
