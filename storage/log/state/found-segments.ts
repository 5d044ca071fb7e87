// Finds the segments in a log's directory at startup, and determines which indexes recovery has to rebuild.
import { type FileKind, fileName, parseFileName, pathIn } from '../segments/file-names.ts'
import { DAMAGED, NO_ENTRIES } from '../segments/index-file.ts'
import { Segment } from '../segments/segment.ts'
import { type LogChecksums, type SegmentChecksums, STILL_GROWING } from './checksums.ts'
import type { LogOptions } from './options.ts'

interface FoundSegments {
  /** Sorted by base offset. */
  readonly segments: Segment[]
  /** The segments with a missing or damaged index. Recovery reads all their batches. */
  readonly withoutIndexes: ReadonlySet<Segment>
  readonly damagedFiles: string[]
  /** True if a segment below the recovery point has no checksums. */
  readonly lacksChecksums: boolean
}

export async function findSegments(
  options: LogOptions,
  names: ReadonlySet<string>,
  checksums: LogChecksums | null
): Promise<FoundSegments> {
  const segments = await listSegments(options, names)
  const recorded = new Map(checksums?.segments.map(segment => [segment.baseOffset, segment]))
  const withoutIndexes = new Set<Segment>()
  const damagedFiles: string[] = []
  const isOutdated = checksums !== null && checksums.recoveryPoint < options.recoveryPoint
  let lacksChecksums = false
  for (const segment of segments) {
    const { baseOffset } = segment
    if (names.has(fileName(baseOffset, 'txnindex'))) segment.attachAbortedIndex()
    const entry = recorded.get(baseOffset)
    const expected = entry && isSameSegment(options, segment, entry) ? stillTrue(entry, isOutdated) : null
    if (expected === null && baseOffset < options.recoveryPoint) lacksChecksums = true
    const damaged = checkIndexes(options, segment, expected)
    // Beyond the recovery point, an incomplete index is a normal result of a crash.
    if (damaged !== null && baseOffset < options.recoveryPoint) damagedFiles.push(fileName(baseOffset, damaged))
    if (damaged === null && names.has(fileName(baseOffset, 'index')) && names.has(fileName(baseOffset, 'timeindex'))) {
      // Entries at or beyond the recovery point may refer to abort markers that a crash has lost. Recovery adds entries
      // again for the markers that it finds in the log.
      segment.abortedIndex?.truncateTo(options.recoveryPoint)
      segment.abortedIndex?.unload()
    } else {
      segment.abortedIndex?.reset()
      withoutIndexes.add(segment)
    }
  }
  return { segments, withoutIndexes, damagedFiles, lacksChecksums }
}

async function listSegments({ files, directory, clock }: LogOptions, names: ReadonlySet<string>): Promise<Segment[]> {
  const segments: Segment[] = []
  for (const name of names) {
    const parsed = parseFileName(name)
    if (parsed === null) continue
    const { kind, baseOffset } = parsed
    // Delete a .txnindex file that has no segment, so that a new segment with the same base offset does not use it. A
    // crash during the deletion of a segment can leave this file behind.
    if (kind === 'txnindex' && !names.has(fileName(baseOffset, 'log'))) await files.unlink(pathIn(directory, name))
    const stat = kind === 'log' ? await files.stat(pathIn(directory, name)) : null
    if (!stat) continue
    const createdMs = Math.floor(stat.modifiedMs) || clock.nowMs()
    const size = { sizeInBytes: stat.sizeInBytes, createdMs, rollJitterMs: 0 }
    segments.push(new Segment(files, directory, baseOffset, size))
  }
  return segments.sort((a, b) => a.baseOffset - b.baseOffset)
}

/** Gives the indexes their checksums, and returns the kind of a damaged one. The time index is not read: it is checked
 *  at its first use, so only damage that the previous process has found counts here. */
function checkIndexes(options: LogOptions, segment: Segment, recorded: SegmentChecksums | null): FileKind | null {
  if (recorded === null) {
    // The file is created for its first entry, and only a truncation empties it.
    return segment.abortedIndex?.isDamaged || segment.abortedIndex?.count === 0 ? 'txnindex' : null
  }
  if (recorded.abortedIndex.count !== 0) segment.attachAbortedIndex().expect(recorded.abortedIndex)
  if (segment.abortedIndex?.isDamaged) return 'txnindex'
  // Kafka's recovery rebuilds time indexes with other entries.
  if (!options.isForeign) segment.timeIndex.expect(recorded.timeIndex)
  return recorded.timeIndex.count === DAMAGED.count ? 'timeindex' : null
}

/** A power failure can bring back earlier checksums. A recovery may since have rebuilt the time index with other entries. */
function stillTrue(recorded: SegmentChecksums, isOutdated: boolean): SegmentChecksums {
  return isOutdated && recorded.timeIndex.count !== DAMAGED.count ? { ...recorded, timeIndex: NO_ENTRIES } : recorded
}

function isSameSegment({ cleanerPoint = 0, recoveryPoint }: LogOptions, segment: Segment, recorded: SegmentChecksums) {
  if (recorded.sizeInBytes !== STILL_GROWING) return recorded.sizeInBytes === segment.sizeInBytes
  // A cleaner point above the recovery point was left by a truncation, and says nothing about this segment.
  return cleanerPoint <= segment.baseOffset || cleanerPoint > recoveryPoint
}
