// A member of a consumer group (KIP-848) on a raw connection. Like a real client, it uses the heartbeat interval that
// the broker returns, and acknowledges a new assignment at once.
import { randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import type { Pipe } from './pipe.ts'
import { ask, COORDINATOR_ERRORS, untilDone } from './preparation.ts'

type Request = RequestDraft<typeof consumerGroupHeartbeat>

export class Consumer {
  readonly identity: { readonly groupId: string; readonly memberId: string; memberEpoch: number }
  /** The number of partitions that the member owns. */
  owned = 0
  readonly #pipe: Pipe
  readonly #stop = new AbortController()
  /** What the next heartbeat has to report. */
  #news: Request | null
  #running: Promise<void> | null = null

  constructor(pipe: Pipe, groupId: string, topic: string) {
    this.#pipe = pipe
    this.identity = { groupId, memberId: randomUUID(), memberEpoch: 0 }
    this.#news = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic], topicPartitions: [] }
  }

  /** Sends heartbeats until the member owns a partition. */
  async join(): Promise<void> {
    for (let waitMs = await this.#beat(); this.owned === 0; waitMs = await this.#beat()) await setTimeout(waitMs)
  }

  /** Sends heartbeats until `leave`. */
  start(): this {
    const { signal } = this.#stop
    const run = async (): Promise<void> => {
      while (!signal.aborted) await setTimeout(await this.#beat(), null, { signal }).catch(() => null)
    }
    this.#running = run()
    return this
  }

  async leave(): Promise<void> {
    this.#stop.abort()
    await this.#running
    this.owned = 0
    await ask(this.#pipe, consumerGroupHeartbeat, 1, { ...this.identity, memberEpoch: -1 })
  }

  /** Sends one heartbeat. Returns the time until the next heartbeat. */
  async #beat(): Promise<number> {
    const { errorCode, memberEpoch, assignment, heartbeatIntervalMs } = await untilDone('a heartbeat', async () => {
      const response = await ask(this.#pipe, consumerGroupHeartbeat, 1, { ...this.identity, ...this.#news })
      return COORDINATOR_ERRORS.has(response.errorCode) ? null : response
    })
    if (errorCode !== 0) throw new Error(`heartbeat failed with error ${errorCode}`)
    this.identity.memberEpoch = memberEpoch
    this.#news = assignment
    if (assignment === null) return heartbeatIntervalMs
    this.owned = assignment.topicPartitions.reduce((sum, each) => sum + each.partitions.length, 0)
    return 0
  }
}
