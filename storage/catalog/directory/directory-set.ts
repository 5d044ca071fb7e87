// Checks, without writing, that the directories of a node belong to the same node and cluster. Also formats them.

import path from 'node:path'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Files } from '../../files/files.ts'
import { IN_USE_DIRECTORY } from '../../journal/journal-directory.ts'
import { CLEAN_SHUTDOWN, type MetaProperties, RECOVERY_POINTS } from './checkpoints.ts'
import { formatAhead, type Owner, readMeta, refuseForeignOwner } from './log-directory.ts'
import { takeStock } from './partition-names.ts'

export interface DirectorySet extends Owner {
  readonly files: Files
  /** The directory of the metadata log. */
  readonly directory: string
  /** The directories for partitions. The list may include `directory`. Default: only `directory`. */
  readonly logDirectories?: readonly string[]
  /** True if other nodes have the metadata too. */
  readonly isOneOfSeveral?: boolean
}

export interface SurveyedDirectory {
  readonly directory: string
  /** Null if the directory is not formatted, or cannot be read. */
  readonly meta: MetaProperties | null
  readonly names: readonly string[]
}

export interface Survey {
  /** The metadata directory is the first. */
  readonly directories: readonly SurveyedDirectory[]
  readonly clusterId: string | null
  /** One line for each reason why the node cannot start. */
  readonly refusals: readonly string[]
}

export const METADATA_LOG: string = `${METADATA_TOPIC}-0`

/** The absolute paths of all directories except the metadata directory. */
export function otherDirectories({ directory, logDirectories = [] }: DirectorySet): string[] {
  return logDirectories.map(each => path.resolve(each)).filter(each => each !== path.resolve(directory))
}

/** Reads the directories and lists the problems that prevent a start. An unreadable directory is not listed, because
 *  the node can start without it. */
export async function surveyDirectories(o: DirectorySet): Promise<Survey> {
  const directories: SurveyedDirectory[] = []
  const refusals: string[] = []
  let { clusterId } = o
  for (const directory of [path.resolve(o.directory), ...otherDirectories(o)]) {
    const names = await o.files.readdir(directory).catch((): string[] => [])
    let meta: MetaProperties | null = null
    try {
      meta = await readMeta(o.files, directory)
      if (meta !== null) refuseForeignOwner({ nodeId: o.nodeId, clusterId }, directory, meta)
    } catch (error) {
      if (!isFailure(error)) throw error
      if (error.code === 'ERR_WRONG_DIRECTORY') refusals.push(error.message)
    }
    clusterId ??= meta?.clusterId ?? null
    const original = directories.find(each => meta?.directoryId && each.meta?.directoryId === meta.directoryId)
    if (original) refusals.push(`log directory ${directory}: it has the same directory.id as ${original.directory}`)
    if (directories.length > 0 && names.includes(METADATA_LOG)) {
      refusals.push(
        `log directory ${directory}: it holds ${METADATA_LOG}, so it must be metadata.log.dir or the first of log.dirs`
      )
    }
    directories.push({ directory, meta, names })
  }
  const lost = refusals.length > 0 || o.isOneOfSeveral ? null : await lostMetadata(o.files, directories)
  return { directories, clusterId, refusals: lost === null ? refusals : [lost] }
}

/** Says why the directories cannot be a new cluster, if there is no metadata in them. A start would then begin without
 *  topics, and would quarantine all partitions. */
async function lostMetadata(files: Files, directories: readonly SurveyedDirectory[]): Promise<string | null> {
  const first = directories[0]!
  // A directory with partitions and no owner is refused when it is opened, with a better reason.
  if (first.meta === null && takeStock(first.names).partitions.size > 0 && !first.names.includes(METADATA_LOG))
    return null
  const log = path.join(first.directory, METADATA_LOG)
  const inside = first.names.includes(METADATA_LOG) ? await files.readdir(log) : null
  if (inside?.some(name => name.endsWith('.log') && files.sizeOf(path.join(log, name)) !== 0)) return null
  const holder = directories.find(each => [...takeStock(each.names).partitions].some(name => name !== METADATA_LOG))
  // A first start that was interrupted leaves a formatted metadata directory without records.
  const isFirstStart = first.meta !== null && inside !== null
  const used = holder ?? (isFirstStart ? undefined : directories.find(wasUsed))
  if (used === undefined) return null
  const evidence = `${used === first ? 'it' : used.directory} ${holder ? 'holds partitions' : 'was used before'}`
  return (
    `log directory ${first.directory}: it has no readable metadata, but ${evidence}, and no other node has the ` +
    `metadata; the directory with ${METADATA_LOG} must be metadata.log.dir or the first of log.dirs ` +
    '(if the cluster has other voters, name them in controller.quorum.bootstrap.servers)'
  )
}

function wasUsed({ meta, names }: SurveyedDirectory): boolean {
  return meta !== null && [CLEAN_SHUTDOWN, IN_USE_DIRECTORY, RECOVERY_POINTS].some(name => names.includes(name))
}

/** Throws ERR_WRONG_DIRECTORY if the directories do not belong together. Returns their cluster id, if it is known. */
export async function checkDirectories(o: DirectorySet): Promise<string | null> {
  const { clusterId, refusals } = await surveyDirectories(o)
  if (refusals.length > 0) throw new MoldauError('ERR_WRONG_DIRECTORY', refusals.join('; '))
  return clusterId
}

/** Formats the directories that are not formatted yet. Returns one line for each directory. */
export async function formatDirectories(
  o: Parameters<typeof formatAhead>[0] & DirectorySet & { readonly ignoreFormatted: boolean }
): Promise<string[]> {
  // An operator who formats may replace the lost disk of a node in a cluster.
  const { directories, refusals } = await surveyDirectories({ ...o, isOneOfSeveral: true })
  if (refusals.length > 0) throw new MoldauError('ERR_WRONG_DIRECTORY', refusals.join('; '))
  const asGiven = (directory: string) =>
    [o.directory, ...(o.logDirectories ?? [])].find(each => path.resolve(each) === directory)
  const formatted = directories.find(each => each.meta?.directoryId)
  if (formatted && !o.ignoreFormatted) {
    throw new MoldauError(
      'ERR_WRONG_DIRECTORY',
      `log directory ${asGiven(formatted.directory)}: it is formatted already; --ignore-formatted accepts that`
    )
  }
  const lines: string[] = []
  for (const [index, { directory }] of directories.entries()) {
    const isNew = await formatAhead({ ...o, directory, isWithoutMetadata: index > 0 })
    lines.push(
      isNew
        ? `formatted log directory ${asGiven(directory)} for node ${o.nodeId} of cluster ${o.clusterId}`
        : `log directory ${asGiven(directory)} is formatted already`
    )
  }
  return lines
}
