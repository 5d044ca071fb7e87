// What an operator can do about damaged records of which no good copy is known. Brokers and tools give the same advice.
import type { BrokerId, Offset, TopicPartition, Uuid } from './types.ts'

const ID_CHARACTERS = 8

export interface Damaged extends TopicPartition {
  readonly topicId: Uuid
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

/** The name of a damaged range in the setting moldau.log.give.up.damaged. An entry that stays there must fit neither a
 *  larger range nor a later topic of that name. */
export function damageName({ topic, topicId, partition, firstOffset, lastOffset }: Damaged): string {
  return `${topic}:${partition}@${firstOffset}-${lastOffset}/${topicId.slice(0, ID_CHARACTERS)}`
}

/** Whether an entry of that setting has all offsets of the range, which shrinks when a part of it is repaired. */
export function isNamedBy(entry: string, range: Damaged): boolean {
  const [, first, last] = /@(\d+)-(\d+)\//.exec(entry) ?? []
  const named = { ...range, firstOffset: Number(first), lastOffset: Number(last) }
  return named.firstOffset <= range.firstOffset && range.lastOffset <= named.lastOffset && entry === damageName(named)
}

export function waysPast(brokerId: BrokerId, range: Damaged): string {
  return (
    'If another replica has these records, start its broker: the repair is automatic. Otherwise a reader can ' +
    `continue at offset ${range.lastOffset + 1}, or discard the records for all readers: moldau config set ` +
    `broker:${brokerId} moldau.log.give.up.damaged=${damageName(range)}`
  )
}
