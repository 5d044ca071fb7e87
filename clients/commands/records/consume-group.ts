// Reads as a member of a consumer group: joins, reads the assigned partitions from the group's offsets, commits the
// offsets of printed records, and joins again after each rebalance.
import type { TopicPartition } from '../../../protocol/types.ts'
import type { GroupMember } from '../../remote/group-member.ts'
import { type ReadOptions, type ReadRecords, readSpans, type Span } from '../../remote/reader.ts'
import type { Remote } from '../../remote/remote.ts'

export interface MemberOptions extends ReadOptions {
  /** All partitions of the topics. Reading starts at `from` in partitions where the group has committed no offset. */
  readonly spans: readonly Span[]
  readonly isEndless: boolean
  readonly signal: AbortSignal
}

interface RecordPrinter {
  onPrinted: (topic: string, partition: number, nextOffset: number) => void
  print(read: ReadRecords): Promise<boolean>
}

/** Always leaves the group at the end, so that the other members get this member's partitions at once. */
export async function readAsMember(
  remote: Remote,
  member: GroupMember,
  options: MemberOptions,
  printer: RecordPrinter
): Promise<void> {
  printer.onPrinted = (topic, partition, offset) => member.position({ topic, partition, offset })
  try {
    let goesOn = true
    while (goesOn) goesOn = await readGeneration(remote, member, options, printer)
  } finally {
    await member.leave()
  }
}

/** Resolves with true if the group has rebalanced and there is more to read. */
async function readGeneration(
  remote: Remote,
  member: GroupMember,
  options: MemberOptions,
  printer: RecordPrinter
): Promise<boolean> {
  const { signal, isEndless } = options
  const joining = member.join()
  // After an interrupt, the member leaves the group while this join is still pending. The join then fails, which is
  // expected, so the error is ignored.
  joining.catch(() => {})
  const joined = await Promise.race([joining, aborted(signal)])
  if (joined === undefined) return false
  const spans = await assignedSpans(member, joined.partitions, options)
  const round = AbortSignal.any([signal, joined.ended])
  for await (const read of readSpans(remote, spans, { ...options, signal: round })) {
    if (await printer.print(read)) continue
    await member.commit()
    return false
  }
  // A member without partitions waits for the next assignment.
  if (isEndless) await aborted(round)
  await member.commit()
  return joined.ended.aborted && !signal.aborted
}

async function assignedSpans(
  member: GroupMember,
  partitions: readonly TopicPartition[],
  { spans, isEndless }: MemberOptions
): Promise<readonly Span[]> {
  const committed = await member.committed(partitions)
  return committed.flatMap(({ topic, partition, offset }) => {
    const known = spans.find(each => each.topic === topic && each.partition === partition)
    // A partition that was added to the topic after the start of this command is read from its first record.
    const span = known ?? { topic, partition, from: 0, to: null }
    if (known === undefined && !isEndless) return []
    if (offset >= 0) return [{ ...span, from: offset }]
    // Commits the start position before any record is read. Otherwise the next owner of the partition would start at a
    // later log end offset, and would skip records.
    member.position({ topic, partition, offset: span.from })
    return [span]
  })
}

function aborted(signal: AbortSignal): Promise<undefined> {
  if (signal.aborted) return Promise.resolve(undefined)
  return new Promise(resolve => signal.addEventListener('abort', () => resolve(undefined), { once: true }))
}
