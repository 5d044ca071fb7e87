// Collects what effects.ts needs to know of the present topic and its groups. Nothing is changed.

import { type PartitionRange, stagedName } from '../../../protocol/calls/replacement.ts'
import type { SoftDeletedPositions } from '../../../protocol/calls/undelete.ts'
import { RETENTION_LIMITS } from '../../../protocol/retention-forecast.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import type { Bounds } from '../ranges.ts'
import { settingsOf } from '../requests/configs.ts'
import { unlessDenied } from '../requests/denied.ts'
import { readSpans } from '../requests/reader.ts'
import type { Remote } from '../requests/remote.ts'
import { compacts, type Effect, effectsOf, type Recovered } from './effects.ts'
import { readersOf, resumptionsOf } from './readers.ts'

export interface Planned {
  readonly name: string
  readonly recovered: Recovered
  /** The positions in the recovered topic, and the time of its snapshot. */
  readonly groups: readonly SoftDeletedPositions[]
  readonly sinceMs?: TimestampMs
  /** Of the present topic. Empty if there is none. */
  readonly bounds: readonly Bounds[]
  readonly keepsOrder?: boolean | undefined
}

export async function forecast(remote: Remote, planned: Planned): Promise<Effect[]> {
  const { name, recovered, groups, bounds, sinceMs = 0, keepsOrder = false } = planned
  const present = bounds.map(({ partition, start, end }) => ({ partition, from: start, to: end }))
  const presentSettings = present.length === 0 ? {} : await unlessDenied(decidingSettings(remote, name), {})
  const readers = present.length + groups.length === 0 ? [] : await readersOf(remote, name, groups)
  const starts = recovered.isOfPresent ? bounds.map(each => each.start) : []
  const resumptions = await resumptionsOf(remote, name, readers, { starts, sinceMs })
  const mayLackKeys = compacts(recovered.settings) && !compacts(presentSettings)
  const keyless = mayLackKeys ? await rangesWithoutKeys(remote, name, present) : []
  return effectsOf({ recovered, present, presentSettings, keyless, readers, resumptions, keepsOrder })
}

export function unfinishedNote(name: string): string {
  return `an unfinished replacement has restored ${stagedName(name)} already; its first run has listed the effects`
}

export async function decidingSettings(remote: Remote, name: string): Promise<Record<string, string>> {
  const [settings = []] = await settingsOf(remote, [{ type: 'topic', name }], ['cleanup.policy', ...RETENTION_LIMITS])
  return Object.fromEntries(settings.map(each => [each.name, each.value ?? '']))
}

async function rangesWithoutKeys(
  remote: Remote,
  topic: string,
  all: readonly PartitionRange[]
): Promise<PartitionRange[]> {
  const ranges = new Map<number, PartitionRange>()
  const spans = all.map(each => ({ topic, ...each }))
  for await (const { partition, records } of readSpans(remote, spans, { isolation: 'read_uncommitted' })) {
    for (const { offset, key } of records)
      if (key === null)
        ranges.set(partition, { partition, from: ranges.get(partition)?.from ?? offset, to: offset + 1 })
  }
  return [...ranges.values()]
}
