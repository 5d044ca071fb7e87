// Completes or removes what a crash has left unfinished in the partition's directory. Runs before the log is loaded
// (LogLoader.java). `.cleaned`, `.deleted` and `.tmp` files are deleted. A `.swap` file was complete and synced before
// it got this name, so the file replaces the segments with the same offsets.
import path from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'
import { lastOffset, sizeInBytes } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import { type FileName, fileName, parseFileName, TEMPORARY_SUFFIX } from '../segments/file-names.ts'
import { positionsIn, slicesOf } from '../segments/scan.ts'
import { isValidBatch } from './walk.ts'

/** Returns the names of the remaining files. The caller has to sync the directory. */
export async function settleLeftovers(files: Files, directory: string, names: string[]): Promise<string[]> {
  const swaps: FileName[] = []
  const kept = new Set<string>()
  const cleaned: FileName[] = []
  const doomed: string[] = []
  for (const name of names) {
    const parsed = parseFileName(name)
    if (parsed?.stage === 'swap') swaps.push(parsed)
    else if (parsed?.stage === 'cleaned') cleaned.push(parsed)
    else if (parsed?.stage || name.endsWith(TEMPORARY_SUFFIX)) doomed.push(name)
    else kept.add(name)
  }
  // This comes first: if a `.swap` file is damaged, the `.deleted` files have the only copy of its records.
  if (swaps.length > 0) await finishSwaps(files, directory, kept, swaps, cleaned)
  for (const name of doomed) await files.unlink(path.join(directory, name))
  // The `.cleaned` files are deleted last: if the broker crashes again before this point, the next startup needs the
  // `.cleaned` files to tell which `.swap` files are incomplete.
  for (const name of cleaned) await files.unlink(nameIn(directory, name))
  return [...kept]
}

/** Finishes the replacement of segments by `.swap` files. If there are `.cleaned` files too, the crash interrupted the
 *  split of a segment. In this case all original segments still exist, and only the `.swap` files with smaller offsets
 *  than the first `.cleaned` file are complete. */
async function finishSwaps(
  files: Files,
  directory: string,
  kept: Set<string>,
  swaps: FileName[],
  cleaned: FileName[]
): Promise<void> {
  const firstCleaned = Math.min(Number.POSITIVE_INFINITY, ...cleaned.map(name => name.baseOffset))
  const whole = swaps.filter(swap => swap.baseOffset < firstCleaned && !needsRebuild(swap, swaps, kept))
  const logs = whole.filter(swap => swap.kind === 'log')
  const ends = new Map<FileName, Offset>()
  for (const log of logs) ends.set(log, await endOffsetOf(files, nameIn(directory, log), log.baseOffset))
  for (const swap of swaps) {
    if (!whole.includes(swap)) await files.unlink(nameIn(directory, swap))
  }
  await files.syncDirectory(directory)
  for (const [log, end] of ends) {
    for (const name of [...kept]) {
      const parsed = parseFileName(name)
      if (!parsed || parsed.kind === 'snapshot') continue
      if (parsed.baseOffset < log.baseOffset || parsed.baseOffset >= Math.max(end, log.baseOffset + 1)) continue
      await files.unlink(path.join(directory, name))
      kept.delete(name)
    }
  }
  await files.syncDirectory(directory)
  // `.log.swap` files are renamed before their indexes. In the opposite order, a crash could leave a `.log.swap` file
  // next to its renamed indexes, and the loop above would delete those indexes at the next startup.
  for (const swap of [...logs, ...whole.filter(({ kind }) => kind !== 'log')]) {
    const name = fileName(swap.baseOffset, swap.kind)
    files.rename(nameIn(directory, swap), path.join(directory, name))
    kept.add(name)
    if (swap.kind === 'log') await files.syncDirectory(directory)
  }
}

/** A `.txnindex` beside a `.log.swap` may be the old segment's, or the new one's whose rename alone has survived. Without
 *  the offset index, recovery rebuilds all indexes of the segment. */
function needsRebuild({ kind, baseOffset }: FileName, swaps: readonly FileName[], kept: ReadonlySet<string>): boolean {
  const kinds = swaps.filter(each => each.baseOffset === baseOffset).map(each => each.kind)
  if (kind !== 'index' || !kinds.includes('log') || kinds.includes('txnindex')) return false
  return kept.has(fileName(baseOffset, 'txnindex'))
}

function nameIn(directory: string, name: FileName): string {
  return path.join(directory, fileName(name.baseOffset, name.kind, name.stage))
}

/** Throws ERR_LOG_CORRUPT if the file is damaged, because it must not replace the original segments then. */
async function endOffsetOf(files: Files, file: string, baseOffset: Offset): Promise<Offset> {
  const fd = files.open(file, 'read')
  try {
    let end = baseOffset
    let validBytes = 0
    const fileBytes = files.sizeOf(file) ?? 0
    for await (const { buffer } of slicesOf(files, fd, 0, fileBytes)) {
      for (const at of positionsIn(buffer)) {
        if (isValidBatch(buffer, at)) validBytes += sizeInBytes(buffer, at)
        end = lastOffset(buffer, at) + 1
      }
    }
    if (validBytes === fileBytes) return end
    throw new MoldauError('ERR_LOG_CORRUPT', `${file} is corrupt, so the segments that it was to replace are kept`)
  } finally {
    files.close(fd)
  }
}
