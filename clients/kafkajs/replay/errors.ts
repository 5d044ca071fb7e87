// The errors that are specific to a replay. Applications distinguish them by `code`.
import { andMore } from '../../../protocol/listing.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import type { DeletedRange } from '../../operations/ranges.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { MissingRange } from '../replay-types.ts'

const LISTED_MAX = 5

export const nameOf = ({ topic, partition }: TopicPartition): string => `topic ${topic}, partition ${partition}`

export function listOf(items: readonly string[]): string {
  const more = items.length > LISTED_MAX ? `; ${andMore(items.length - LISTED_MAX)}` : ''
  return items.slice(0, LISTED_MAX).join('; ') + more
}

export function replayError(
  code: 'ERR_REPLAY_MISSING' | 'ERR_REPLAY_LOG_CHANGED' | 'ERR_REPLAY_STALLED',
  message: string
): Error {
  return Object.assign(new kafkajs.KafkaJSNonRetriableError(message), { code })
}

export const missingOf = (range: DeletedRange): MissingRange => ({
  ...range,
  from: String(range.from),
  to: String(range.to)
})

export function missingError(ranges: readonly DeletedRange[]): Error {
  const list = listOf(ranges.map(each => `${nameOf(each)}, offsets ${each.from} to ${each.to - 1}`))
  const message = ranges.some(each => each.certain)
    ? `Records of the requested range have been deleted: ${list}. To skip them, set allowMissing: true`
    : `Deleted records may belong to the range: ${list}. ` +
      "To start at the oldest record, set allowMissing: 'uncertain'"
  return Object.assign(replayError('ERR_REPLAY_MISSING', message), { missing: ranges.map(missingOf) })
}

export function beyondEndError(place: TopicPartition, offset: number, end: number): Error {
  const message = `The offset ${offset} is beyond the end of ${nameOf(place)}, which is ${end}`
  return replayError('ERR_REPLAY_LOG_CHANGED', `${message}. The log may have been truncated or replaced`)
}

export function truncatedError(place: TopicPartition, truncatedAt: number): Error {
  const message = `The log of ${nameOf(place)} was truncated at offset ${truncatedAt}, and has lost records of the replay`
  return replayError('ERR_REPLAY_LOG_CHANGED', message)
}
