// The clients of the target: the operator of the mirror, who runs the code of `moldau mirror`, and an application that
// writes and reads after the promotion.
import type { Address } from '../../../broker/net/network.ts'
import { DEFAULT_MIRROR_SETTINGS } from '../../../protocol/cluster/mirror.ts'
import { READ_COMMITTED } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { deleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { promote } from '../../admin/mirror/promotion.ts'
import { askAny, type MirrorCluster, mirrorCluster, surveyMirrors } from '../../admin/mirror/requests.ts'
import { type MirroredTopics, OWN_VALUE, type Topic } from '../checkers/mirrored-topics.ts'
import { requestsOf } from '../models/admin/balancer.ts'
import { committedBatchesOf } from '../models/committed-reader.ts'
import { CoordinatorLink } from '../models/coordinator-link.ts'
import { Courier, type Room } from '../world/courier.ts'
import { demand } from '../world/violation.ts'
import { GROUP, write } from './source-clients.ts'

const NAME = 'standby'
const RETRY_MS = 500
const TIMEOUT_MS = 5000
const PROMOTION_MS = 20_000

export class TargetClients {
  /** How often a stopped partition was mended. */
  remedies = 0
  readonly #courier: Courier
  readonly #copies: MirroredTopics

  constructor(room: Room, copies: MirroredTopics) {
    this.#courier = new Courier(room, 'operator')
    this.#copies = copies
  }

  async create(from: readonly Address[], rate: number): Promise<void> {
    const settings = { ...DEFAULT_MIRROR_SETTINGS, from, topics: '*', rate }
    const request = { action: 'create', name: NAME, settings, properties: {}, validateOnly: false } as const
    await this.#persist(() => askAny(requestsOf(this.#courier), request))
  }

  /** Writes to a mirrored topic, which must be refused. */
  async tryToWrite(): Promise<void> {
    const end = await write(this.#courier, 'plain', this.#records('too early'))
    demand(end === null, 'mirror-prefix', () => `a write to a mirrored topic was acknowledged below offset ${end}`)
  }

  /** Accepts the loss of dropped records, or else deletes a stopped topic so that it is copied anew. Only a source that has
   *  lost something may stop a partition for good. */
  async mend(acceptsLosses: boolean): Promise<void> {
    const survey = await surveyMirrors(this.#cluster).catch(ignoreFailure)
    const partitions = survey?.answers.flatMap(each => each.mirrors).flatMap(each => each.partitions) ?? []
    for (const { topic, stop } of partitions) {
      if (stop === null || (topic !== 'lossy' && stop.reason === 'truncated')) continue
      const isExplained = stop.reason === (topic === 'lossy' ? 'truncated' : topic === 'trimmed' ? 'dropped' : null)
      demand(isExplained, 'mirror-stops', () => `${topic} has stopped: ${stop.message}`)
      this.remedies++
      if (topic === 'trimmed' && acceptsLosses) {
        this.#copies.acceptsLosses = true
        await askAny(requestsOf(this.#courier), { action: 'accept-losses', name: NAME }).catch(ignoreFailure)
      } else
        await this.#courier.ask(
          this.#courier.anyNode(),
          deleteTopics,
          6,
          { topics: [{ name: topic }], timeoutMs: TIMEOUT_MS },
          TIMEOUT_MS
        )
    }
  }

  async promote(isForced: boolean, acceptsLosses: boolean): Promise<void> {
    const beforeOpening = (): void => {
      this.#copies.mayBePromoted = true
    }
    await this.#persist(async () => {
      if (!isForced && !this.#copies.mayBePromoted) await this.mend(acceptsLosses)
      return await promote(this.#cluster, NAME, { isForced, timeoutMs: PROMOTION_MS, beforeOpening })
    })
  }

  async writeOwn(topic: Topic): Promise<void> {
    while ((await write(this.#courier, topic, this.#records(OWN_VALUE))) === null)
      await pause(this.#courier.room.clock, RETRY_MS)
  }

  /** Reads with read_committed up to the first value of `writeOwn`, which an open transaction would hold back. */
  async readCopied(topic: Topic): Promise<string[]> {
    const courier = this.#courier
    const values: string[] = []
    for (let fetchOffset = 0; ; ) {
      const leader = courier.leaderOf(topic, 0)
      const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 4000 }] }]
      const request = { maxWaitMs: RETRY_MS, minBytes: 1, isolationLevel: READ_COMMITTED, topics }
      const answer = leader && (await courier.ask(leader.nodeId, fetch, 12, request, TIMEOUT_MS))
      const fetched = answer?.kind === 'answered' ? answer.response.responses[0]?.partitions[0] : undefined
      if (fetched?.errorCode !== ErrorCode.NONE) {
        await Promise.all([courier.refresh(), pause(courier.room.clock, RETRY_MS)])
        continue
      }
      for (const { next, isDelivered, records } of committedBatchesOf(fetched)) {
        fetchOffset = next
        for (const { value } of isDelivered ? records : []) {
          if (String(value) === OWN_VALUE) return values
          values.push(String(value))
        }
      }
    }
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

  async #persist(work: () => Promise<unknown>): Promise<void> {
    while ((await work().catch(ignoreFailure)) === null) await pause(this.#courier.room.clock, RETRY_MS)
  }
}
