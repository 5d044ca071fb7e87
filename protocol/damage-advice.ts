// What an operator can do about damaged records of which no good copy is known. Brokers and tools give the same advice.
import type { BrokerId, Offset, TopicPartition } from './types.ts'

interface Damaged extends TopicPartition {
  readonly firstOffset: Offset
}

/** The name of a damaged range in the setting moldau.log.give.up.damaged. */
export function damageName({ topic, partition, firstOffset }: Damaged): string {
  return `${topic}:${partition}@${firstOffset}`
}

export function waysPast(brokerId: BrokerId, range: Damaged & { readonly lastOffset: Offset }): string {
  return (
    'If another replica has these records, start its broker: the repair is automatic. ' +
    `Otherwise a reader can go on at offset ${range.lastOffset + 1}, or give the records up for all readers: ` +
    `moldau config set broker:${brokerId} moldau.log.give.up.damaged=${damageName(range)}`
  )
}
