// A file beside meta.properties which says that the cluster has had another voter than this node. The settings of a
// cluster's first node need not say so. If that node lost its metadata log, it would otherwise lead a second cluster
// with the same id.
import path from 'node:path'
import type { Files } from '../../storage/files/files.ts'

/** `directory` is that of the metadata log. */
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
