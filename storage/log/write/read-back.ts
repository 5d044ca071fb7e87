// Checks the batches that were written to a file which was then closed without a sync. The kernel keeps a write error with
// the file's cached inode, and may drop both while no descriptor refers to it. The next sync then succeeds. But the cached
// pages are gone too, so a read shows what the disk has.
import { soundBytes } from '../../../protocol/records/batch.ts'
import { type Files, storageFailure } from '../../files/files.ts'
import { slicesOf } from '../segments/scan.ts'

/** Rejects like a failed sync. */
export async function readBack(files: Files, fd: number, path: string, from: number, upto: number): Promise<void> {
  let end = from
  for await (const { buffer } of slicesOf(files, fd, from, upto)) end += soundBytes(buffer)
  if (end !== upto) throw storageFailure('sync', path, { code: 'EIO' })
}
