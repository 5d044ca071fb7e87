// Changes the log directories of a killed broker as a power failure could, so that only the journal has some records.
import { existsSync, readFileSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { liveEntries } from '../../../storage/journal/live-entries.ts'
import { SMALL } from '../settings.ts'

/** A checkpoint would fsync the segments and release the journal's entries. */
export const WITHOUT_CHECKPOINTS = { ...SMALL, 'log.flush.offset.checkpoint.interval.ms': 3_600_000 }

/** The journal's entries by partition. */
export function journaledIn(logDir: string): ReturnType<typeof liveEntries> {
  const files = ['journal-a', 'journal-b'].map(name => join(logDir, 'unreplayed-journal', name)).filter(existsSync)
  return liveEntries(files.map(file => readFileSync(file)))
}

/** Truncates each segment within the first batch that the journal contains. Returns the names of these partitions. */
export function truncateJournaled(logDir: string): string[] {
  const live = journaledIn(logDir)
  for (const [partition, entries] of live) {
    const { segmentBase, position } = entries[0]!
    truncateSync(join(logDir, partition, `${String(segmentBase).padStart(20, '0')}.log`), position + 30)
  }
  return [...live.keys()]
}
