// Finds the segments in a log's directory at startup, and determines which indexes recovery has to rebuild.
import path from 'node:path'
import { fileName, parseFileName } from './file-names.ts'
import type { LogOptions } from './options.ts'
import { Segment } from './segment.ts'

export interface FoundSegments {
  /** Sorted by base offset. */
  readonly segments: Segment[]
  /** The segments with a missing or damaged index. Recovery reads all their batches. */
  readonly withoutIndexes: ReadonlySet<Segment>
}

export async function findSegments(o: LogOptions, names: ReadonlySet<string>): Promise<FoundSegments> {
  const { files, directory, clock } = o
  const segments: Segment[] = []
  const withoutIndexes = new Set<Segment>()
  for (const name of names) {
    const parsed = parseFileName(name)
    if (parsed === null) continue
    const { kind, baseOffset } = parsed
    // Delete a .txnindex file that has no segment, so that a new segment with the same base offset does not use it. A
    // crash during the deletion of a segment can leave this file behind.
    if (kind === 'txnindex' && !names.has(fileName(baseOffset, 'log'))) await files.unlink(path.join(directory, name))
    const stat = kind === 'log' ? await files.stat(path.join(directory, name)) : null
    if (!stat) continue
    const createdMs = Math.floor(stat.modifiedMs) || clock.nowMs()
    const size = { sizeInBytes: stat.sizeInBytes, createdMs, rollJitterMs: 0 }
    const segment = new Segment(files, directory, baseOffset, size)
    segments.push(segment)
    if (!prepareIndexes(o, segment, names)) withoutIndexes.add(segment)
  }
  return { segments: segments.sort((a, b) => a.baseOffset - b.baseOffset), withoutIndexes }
}

/** Returns false if the indexes must be rebuilt. */
function prepareIndexes({ recoveryPoint }: LogOptions, segment: Segment, names: ReadonlySet<string>): boolean {
  const { baseOffset } = segment
  const areThere = names.has(fileName(baseOffset, 'index')) && names.has(fileName(baseOffset, 'timeindex'))
  if (!names.has(fileName(baseOffset, 'txnindex'))) return areThere
  const aborted = segment.attachAbortedIndex()
  if (!areThere || aborted.isDamaged) {
    aborted.reset()
    return false
  }
  // Entries at or beyond the recovery point may refer to abort markers that a crash has lost, so these entries are
  // dropped. Recovery adds entries again for the markers that it finds in the log.
  aborted.truncateTo(recoveryPoint)
  aborted.unload()
  return true
}
