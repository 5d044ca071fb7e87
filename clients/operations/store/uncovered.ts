// Says why topics are not in the back-up, for `doctor` and `moldau store`.
import type { UncoveredTopic } from '../../../protocol/calls/store.ts'
import { groupedBy } from '../../../protocol/grouped.ts'

const REASONS: Readonly<Record<string, string>> = {
  excluded: 'not in the backup, because of moldau.remote.backup.enable=false',
  'earlier-scope':
    'not in the backup, which has only tiered and compacted topics until moldau.remote.backup.enable=true is set',
  'late-uploads': 'in the backup only up to the last upload, because of remote.copy.lag.* or remote.log.copy.disable'
}

/** `names` are the first of `count` topics. */
export function uncoveredText({
  reason,
  count,
  names
}: {
  readonly reason: string
  readonly count: number
  readonly names: readonly string[]
}): string {
  const more = count > names.length ? ` and ${count - names.length} more` : ''
  return `${names.join(', ')}${more} ${count === 1 ? 'is' : 'are'} ${REASONS[reason] ?? 'not in the backup'}`
}

export function uncoveredLines(topics: readonly UncoveredTopic[]): string[] {
  return Array.from(
    groupedBy(topics, each => each.reason),
    ([reason, some]) => uncoveredText({ reason, count: some.length, names: some.map(each => each.name) })
  )
}
