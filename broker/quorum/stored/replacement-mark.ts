// A marker file in the directory of the metadata log. It exists while a voter with a new disk replaces its former entry,
// which takes two changes of the voters. A process that starts between them would otherwise stay an observer.
import path from 'node:path'
import type { Files } from '../../../storage/files/files.ts'

const fileOf = (directory: string): string => path.join(directory, 'moldau-replacing-voter')

export function hasReplacementMark(files: Files, directory: string): boolean {
  return files.sizeOf(fileOf(directory)) !== null
}

export function writeReplacementMark(files: Files, directory: string): Promise<void> {
  return files.writeFileAtomically(fileOf(directory), Buffer.from('\n'), true)
}

export async function removeReplacementMark(files: Files, directory: string): Promise<void> {
  await files.unlink(fileOf(directory))
  await files.syncDirectory(directory)
}
