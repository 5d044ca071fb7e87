// Completes or removes what a crash has left unfinished in the partition's directory. Runs before the log is loaded
// (LogLoader.java). `.cleaned`, `.deleted` and `.tmp` files are deleted. A `.swap` file was complete and synced before
// it got this name, so the file replaces the segments with the same offsets.
import path from 'node:path'
import { lastOffset, sizeInBytes } from '../../protocol/records/batch.ts'
import type { Offset } from '../../protocol/types.ts'
import type { Files } from '../files/files.ts'
import { type FileName, fileName, parseFileName, TEMPORARY_SUFFIX } from './file-names.ts'
import { positionsIn, slicesOf } from './scan.ts'

/** Returns the names of the remaining files. The caller has to sync the directory. */
export async function settleLeftovers(files: Files, directory: string, names: string[]): Promise<string[]> {
  const swaps: FileName[] = []
  const kept = new Set<string>()
  const cleaned: FileName[] = []
  for (const name of names) {
    const parsed = parseFileName(name)
    if (parsed?.stage === 'swap') swaps.push(parsed)
    else if (parsed?.stage === 'cleaned') cleaned.push(parsed)
    else if (parsed?.stage || name.endsWith(TEMPORARY_SUFFIX)) await files.unlink(path.join(directory, name))
    else kept.add(name)
  }
  if (swaps.length > 0) await finishSwaps(files, directory, kept, swaps, cleaned)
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
  const whole = swaps.filter(swap => swap.baseOffset < firstCleaned)
  for (const swap of swaps) {
    if (swap.baseOffset >= firstCleaned) await files.unlink(nameIn(directory, swap))
  }
  const logs = whole.filter(swap => swap.kind === 'log')
  for (const log of logs) {
    const end = await endOffsetOf(files, nameIn(directory, log), log.baseOffset)
    for (const name of [...kept]) {
      const parsed = parseFileName(name)
      if (!parsed || parsed.kind === 'snapshot') continue
      if (parsed.baseOffset < log.baseOffset || parsed.baseOffset >= Math.max(end, log.baseOffset + 1)) continue
      await files.unlink(path.join(directory, name))
      kept.delete(name)
    }
  }
  // `.log.swap` files are renamed before their indexes. In the opposite order, a crash could leave a `.log.swap` file
  // next to its renamed indexes, and the loop above would delete those indexes at the next startup.
  for (const swap of [...logs, ...whole.filter(({ kind }) => kind !== 'log')]) {
    const name = fileName(swap.baseOffset, swap.kind)
    files.rename(nameIn(directory, swap), path.join(directory, name))
    kept.add(name)
  }
}

function nameIn(directory: string, name: FileName): string {
  return path.join(directory, fileName(name.baseOffset, name.kind, name.stage))
}

async function endOffsetOf(files: Files, file: string, baseOffset: Offset): Promise<Offset> {
  const fd = files.open(file, 'read')
  try {
    let end = baseOffset
    for await (const { buffer } of slicesOf(files, fd, 0, files.sizeOf(file) ?? 0)) {
      for (const at of positionsIn(buffer)) if (sizeInBytes(buffer, at) > 0) end = lastOffset(buffer, at) + 1
    }
    return end
  } finally {
    files.close(fd)
  }
}
