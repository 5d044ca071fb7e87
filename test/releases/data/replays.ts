// The replays whose positions replay-positions.tgz contains, and ranges by time.
import type { ReplayMessage, ReplayOptions, ReplayPosition } from '../../../clients/kafkajs/replay-types.ts'
import { PAYMENTS } from './contents.ts'
import { range, timeOf } from './records.ts'

export type ReplayFacts = Record<string, { delivered: string[]; position: ReplayPosition }>

interface StoredReplay {
  readonly options: ReplayOptions
  /** The position was stored after this number of messages. */
  readonly count: number
  /** What both runs together deliver. The second has no end. */
  readonly expected: readonly string[]
}

/** The timestamps are out of order. */
export const SALES = range(0, 3).flatMap(partition =>
  range(0, 40).map(offset => ({ partition, offset, time: timeOf(offset + 7 * ((offset + partition) % 3)) }))
)

export const nameOf = ({ topic, partition, message }: ReplayMessage): string =>
  `${topic} ${partition}@${message.offset}`

const salesSince = (minute: number): string[] =>
  SALES.filter(each => each.time >= timeOf(minute)).map(each => `sales ${each.partition}@${each.offset}`)

export const REPLAYS: Readonly<Record<string, StoredReplay>> = {
  offsets: {
    options: { topics: ['sales', 'payments'] },
    count: 50,
    expected: [...salesSince(0), ...PAYMENTS.map(offset => `payments 0@${offset}`)]
  },
  merged: {
    options: { topic: 'sales', order: 'timestamp', from: new Date(timeOf(15)) },
    count: 31,
    expected: salesSince(15)
  },
  window: {
    options: { topic: 'sales', from: new Date(timeOf(10)), to: new Date(timeOf(25)) },
    count: Number.POSITIVE_INFINITY,
    expected: salesSince(10)
  }
}

/** The limits are in minutes, as for `timeOf`. */
export function during(topic: string, from: number, to: number): ReplayOptions {
  return { topic, from: new Date(timeOf(from)), to: new Date(timeOf(to)) }
}
