// The values of records and jobs. Each begins with a name that is unique in the run, and some are padded up to a size.
import { Dice } from '../../../../clients/simulate/world/random.ts'
import type { Plan } from '../plan/plan.ts'

const SEPARATOR = '|'
const LONGEST_NAME = 100
/** Below the default of `max.message.bytes` by what the headers of a dead letter need. */
const DEFAULT_ROOM_BYTES = 1_045_000
const BATCH_BYTES = 100
/** At most, for the name, the key and the headers of a record. */
export const RECORD_BYTES = 100
/** Large values may have this many bytes at once, and as many again in each `REFILL_MS`. More would only cost CPU time. */
const BUDGET = { largestValues: 12, bytes: 2_500_000 }
const REFILL_MS = 40_000

let padding: Buffer | undefined

/** Letters that gzip shortens by less than a third. */
function paddingOf(bytes: number): Buffer {
  const dice = new Dice('padding')
  padding ??= Buffer.from(Buffer.alloc(2 * DEFAULT_ROOM_BYTES).map(() => dice.between(48, 122)))
  return padding.subarray(0, bytes)
}

export function padded(name: string, bytes: number): string | Buffer {
  return bytes <= 0 ? name : Buffer.concat([Buffer.from(name + SEPARATOR), paddingOf(bytes)])
}

export function nameOf(value: string | Uint8Array | null): string {
  const text = value instanceof Uint8Array ? Buffer.from(value.subarray(0, LONGEST_NAME)).toString() : String(value)
  return text.split(SEPARATOR, 1)[0]!
}

/** The bytes that the records of one send may have together. */
export function roomOf({ maxMessageBytes }: Pick<Plan, 'maxMessageBytes'>): number {
  return maxMessageBytes === undefined ? DEFAULT_ROOM_BYTES : maxMessageBytes - BATCH_BYTES
}

/** Draws the sizes of the large values of all processes. */
export class Sizes {
  readonly #roomBytes: number
  readonly #budgetBytes: number
  /** When the whole budget is available again. */
  #fullMs = 0

  constructor(plan: Plan) {
    this.#roomBytes = roomOf(plan)
    this.#budgetBytes = Math.min(BUDGET.largestValues * this.#roomBytes, BUDGET.bytes)
  }

  /** The padding for each of `count` values. Together they fit into a batch. */
  draw(count: number, largeOneIn: number | undefined, dice: Dice, nowMs: number): number[] {
    let roomBytes = this.#roomBytes - count * RECORD_BYTES
    return Array.from({ length: count }, () => {
      if (largeOneIn === undefined || !dice.isOneIn(largeOneIn) || roomBytes <= 0) return 0
      const bytes = dice.isOneIn(5) ? roomBytes : dice.below(roomBytes >> dice.below(5))
      if (!this.#spend(bytes, nowMs)) return 0
      roomBytes -= bytes
      return bytes
    })
  }

  /** The padding for a value that the topic refuses, also after compression. 0 if the budget is used up. */
  tooLarge(nowMs: number): number {
    const bytes = Math.floor(1.5 * this.#roomBytes)
    return this.#spend(bytes, nowMs) ? bytes : 0
  }

  #spend(bytes: number, nowMs: number): boolean {
    const fullMs = Math.max(this.#fullMs, nowMs) + (bytes / this.#budgetBytes) * REFILL_MS
    if (fullMs > nowMs + REFILL_MS) return false
    this.#fullMs = fullMs
    return true
  }
}
