// A marker file beside meta.properties. The marker records that the cluster has had voters other than this node. The
// settings of a cluster's first node need not list the other voters. Without the marker, that node would start a second
// cluster with the same id after losing its metadata log.
import path from 'node:path'
import type { Files } from '../../../storage/files/files.ts'

/** The path of the marker file. `directory` is the directory of the metadata log. */
export function growthMarkFile(directory: string): string {
  return path.join(path.dirname(directory), 'moldau-other-voters')
}

export async function hasGrowthMark(files: Files, directory: string): Promise<boolean> {
  return (await files.stat(growthMarkFile(directory))) !== null
}

export async function writeGrowthMark(files: Files, directory: string): Promise<void> {
  if (await hasGrowthMark(files, directory)) return
  await files.writeFileAtomically(growthMarkFile(directory), Buffer.from('\n'), true)
}

export async function removeGrowthMark(files: Files, directory: string): Promise<void> {
  await files.unlink(growthMarkFile(directory))
  await files.syncDirectory(path.dirname(directory))
}
