// Reads all logs of this broker slowly, again and again, so that damage is found while other replicas still have good
// copies. The position survives a restart in the cache of snapshots; without it, a round begins at the first log.
import type { Offset, TimestampMs, TopicPartition } from '../../../protocol/types.ts'
import type { Catalogs } from '../../../storage/catalog/catalogs.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Log } from '../../../storage/log/log.ts'
import { LogScrub } from '../../../storage/repair/log-scrub.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Partitions } from '../../partitions/partitions.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'

const KEY = 'scrub'
const PIECE_BYTES = 1024 * 1024
/** A read counts as this many bytes at least, because a disk's time goes by reads too. */
const READ_BYTES_MIN = 64 * 1024
/** With more logs than this, each read counts as a whole piece. A round over thousands of small logs would otherwise take
 *  more of the processor than all else that an idle broker does. */
const MANY_LOGS = 1000
/** The start has other work for the disk. */
const FIRST_PAUSE_MS = 10_000
const SHORTEST_PAUSE_MS = 60_000
/** The scrub rests this many times as long as it has read, as far as moldau.log.scrub.interval.ms allows. */
const PAUSE_PER_ROUND = 100
const SAVE_MS = 30_000
const SAVED_DAMAGE_MAX = 1000

type Damaged = TopicPartition & { readonly firstOffset: Offset }

export interface ScrubOptions {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly catalog: Pick<Catalogs, 'snapshots' | 'get'>
  readonly partitions: Pick<Partitions, 'all'>
  readonly knownDamage: () => readonly Damaged[]
}

interface Saved {
  /** Null between two rounds. Logs are taken in the order of their names. */
  position: { readonly name: string; readonly offset: Offset } | null
  /** Of the current round, or of the last one. */
  roundBytes: number
  /** -1 before the first round has ended. */
  endedMs: TimestampMs
  /** Looked at first after a restart, because the logs keep their damaged ranges in memory only. */
  damage: readonly Damaged[]
}

export class Scrub {
  /** Since the start of the process. */
  checkedBytes = 0
  readonly #o: ScrubOptions
  #state: Saved = { position: null, roundBytes: 0, endedMs: -1, damage: [] }
  /** The size of all logs when the current round began, or was resumed. */
  #totalBytes = 0
  #savedAtMs = 0
  #savedText = JSON.stringify(this.#state)
  /** Ends the current pause, at a stop and when settings change. */
  #wake = new AbortController()
  #running: Promise<void> | null = null
  #isStopped = false

  constructor(options: ScrubOptions) {
    this.#o = options
    options.config.onChange(() => this.#wake.abort())
  }

  get isEnabled(): boolean {
    return this.#rate > 0
  }

  /** The checked part of the current round, from 0 to 1. Between rounds it is 1. */
  get progress(): number {
    const { position, roundBytes, endedMs } = this.#state
    if (position === null) return endedMs < 0 ? 0 : 1
    return Math.min(0.999, roundBytes / Math.max(1, this.#totalBytes))
  }

  /** When the last round has ended; -1 if none has. */
  get endedMs(): TimestampMs {
    return this.#state.endedMs
  }

  get #rate(): number {
    return this.#o.config.get('moldau.log.scrub.bytes.per.second')
  }

  start(): void {
    if (this.#isStopped) return
    this.#running ??= this.#run().catch(error => this.#o.logger.error({ err: error }, 'scrub-failed'))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#wake.abort()
    await this.#running
  }

  async #run(): Promise<void> {
    const { clock, config, catalog } = this.#o
    this.#state = (catalog.snapshots.get(KEY) as Saved | undefined) ?? this.#state
    this.#savedText = JSON.stringify(this.#state)
    const damaged = this.#state.damage
    for (const { firstOffset, ...topicPartition } of damaged) {
      const log = catalog.get(topicPartition)
      const pass = log && new LogScrub(log, firstOffset)
      if (pass && !pass.isDone && !this.#isStopped) await pass.checkFirstBatch()
    }
    await this.#rest(() => FIRST_PAUSE_MS)
    while (!this.#isStopped) {
      const beganMs = clock.monotonicMs()
      await this.#round()
      const tookMs = clock.monotonicMs() - beganMs
      const intervalMs = (): number => config.get('moldau.log.scrub.interval.ms')
      await this.#rest(() => Math.min(Math.max(SHORTEST_PAUSE_MS, PAUSE_PER_ROUND * tookMs), intervalMs() - tookMs))
    }
    this.#save()
  }

  async #round(): Promise<void> {
    const { clock, partitions } = this.#o
    const state = this.#state
    const logs: Log[] = []
    for (const { log } of partitions.all()) if (log.sizeInBytes > 0) logs.push(log)
    logs.sort((a, b) => (a.name < b.name ? -1 : 1))
    this.#totalBytes = logs.reduce((sum, log) => sum + log.sizeInBytes, 0)
    const resumed = state.position
    if (resumed === null) state.roundBytes = 0
    const countedBytesMin = logs.length > MANY_LOGS ? PIECE_BYTES : READ_BYTES_MIN
    let memory: Buffer | null = null
    for (const log of logs) {
      if (resumed !== null && log.name < resumed.name) continue
      const pass = new LogScrub(log, log.name === resumed?.name ? resumed.offset : 0)
      while (!pass.isDone) {
        if (this.#isStopped) return
        memory ??= Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, Math.max(READ_BYTES_MIN, this.#totalBytes)))
        const bytes = await pass.step(memory.subarray(0, Math.max(READ_BYTES_MIN, this.#rate)))
        this.checkedBytes += bytes
        state.roundBytes += bytes
        state.position = { name: log.name, offset: pass.offset }
        if (clock.monotonicMs() - this.#savedAtMs >= SAVE_MS) this.#save()
        await this.#rest(() => (1000 * Math.max(countedBytesMin, bytes)) / this.#rate)
      }
    }
    state.position = null
    state.endedMs = Math.floor(clock.nowMs())
    if (logs.length > 0) this.#save()
  }

  /** Waits for a time that depends on settings, and beyond it while the scrub is turned off. */
  async #rest(durationMs: () => number): Promise<void> {
    const { clock } = this.#o
    const beganMs = clock.monotonicMs()
    while (!this.#isStopped) {
      const leftMs = this.isEnabled ? beganMs + Math.max(1, durationMs()) - clock.monotonicMs() : Infinity
      if (leftMs <= 0) return
      if (this.#wake.signal.aborted) this.#wake = new AbortController()
      await pause(clock, Math.ceil(Math.min(leftMs, 2 ** 31 - 1)), this.#wake.signal)
    }
  }

  #save(): void {
    const { clock, catalog, knownDamage } = this.#o
    this.#savedAtMs = clock.monotonicMs()
    this.#state.damage = knownDamage()
      .slice(0, SAVED_DAMAGE_MAX)
      .map(({ topic, partition, firstOffset }) => ({ topic, partition, firstOffset }))
    const text = JSON.stringify(this.#state)
    if (text !== this.#savedText) catalog.snapshots.put(KEY, this.#state)
    this.#savedText = text
  }
}
