// Reads the log of an ordered share partition in the background, one read at a time: ahead of the deliveries to find the
// heads of keys, and behind them to refill parked keys.
import { isFailure } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Timer } from '../../runtime/clock.ts'
import { abortFinderOf, isObsolete, SEARCH_BYTES } from './batches.ts'
import type { DeadLetterOptions } from './dead-letters.ts'
import { keysIn } from './keys.ts'
import { enterKeys, refill, type ScannedKeys, scanOffset } from './window/scan.ts'
import type { Window } from './window/window.ts'

const RETRY_MS = 1000

type ReadKind = 'scan' | 'refill'

type KeyScannerOptions = Omit<DeadLetterOptions, 'groupId' | 'deadLetterTopics' | 'onLoss'>

export class KeyScanner {
  /** The number of records that the latest fetch has asked for. */
  wanted = 1
  readonly #o: KeyScannerOptions
  /** Where the latest read of each kind has failed. One does not hold up the other. */
  readonly #unreadable = new Map<ReadKind, Offset>()
  readonly #pauses = new Map<ReadKind, Timer>()
  #latest: ReadKind = 'scan'
  #isBusy = false
  #isClosed = false

  constructor(options: KeyScannerOptions) {
    this.#o = options
  }

  get unreadableOffset(): Offset | undefined {
    return this.#unreadable.get('refill') ?? this.#unreadable.get('scan')
  }

  /** Starts a read if one is needed. The two kinds take turns. */
  look(window: Window, upto: Offset): void {
    const { order } = window
    if (order === null) this.#unreadable.clear()
    if (order === null || this.#isBusy) return
    const offsets = { scan: scanOffset(window, order, this.#o.settings(), this.wanted), refill: order.refillOffset }
    for (const [kind, offset] of this.#unreadable) if (offsets[kind] !== offset) this.#unreadable.delete(kind)
    const kinds = this.#latest === 'scan' ? (['refill', 'scan'] as const) : (['scan', 'refill'] as const)
    const kind = kinds.find(each => offsets[each] < upto && !this.#pauses.has(each))
    if (kind !== undefined) void this.#step(window, kind, offsets[kind], upto)
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#pauses.values()) timer.cancel()
  }

  async #step(window: Window, kind: ReadKind, from: Offset, upto: Offset): Promise<void> {
    const { parts, partition, settings, logger, onChange } = this.#o
    const { isReadCommitted } = settings()
    this.#latest = kind
    this.#isBusy = true
    try {
      const options = { upto, maxBytes: SEARCH_BYTES, minOneMessage: true }
      const read = await parts.tiering.reads.readEitherTier(partition, from, options)
      if (!this.#isClosed && !isObsolete(partition, from, read)) {
        const aborted = isReadCommitted ? abortFinderOf(partition, from, read) : null
        this.#enter(window, kind, keysIn(read.records, from, aborted))
      }
    } catch (error) {
      if (!isFailure(error)) throw error
      if (!this.#isClosed && from >= partition.logStartOffset) {
        logger.warn({ offset: from, reason: error.message }, 'share-keys-unreadable')
        this.#unreadable.set(kind, from)
        this.#pause(kind)
      }
    }
    this.#isBusy = false
    onChange()
  }

  #enter(window: Window, kind: ReadKind, scanned: ScannedKeys): void {
    const { order } = window
    if (order === null || scanned.end === scanned.from) this.#pause(kind)
    else if (kind === 'scan') enterKeys(window, order, scanned, this.#o.settings())
    else refill(window, order, scanned, this.#o.settings())
  }

  #pause(kind: ReadKind): void {
    const timer = this.#o.parts.clock.after(RETRY_MS, () => {
      this.#pauses.delete(kind)
      this.#o.onChange()
    })
    this.#pauses.set(kind, timer)
  }
}
