// Lists, reads and removes the quarantined data of one log directory. Names come from the network, so only one that has
// the exact form of an entry is turned into a path. Logs in service and those of soft-deleted topics have no such name.
import path from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'
import type { TimestampMs, TopicPartition } from '../../protocol/types.ts'
import { readChunk } from '../repair/salvage.ts'
import type { Catalog } from './catalog.ts'
import { parseDirectoryName, SUPERSEDED_LOG } from './directory/partition-names.ts'
import { isMarkedUncommitted } from './truncated-records.ts'

export const QUARANTINE_KINDS = ['truncated', 'uncommitted', 'superseded', 'replica', 'fragment', 'journal'] as const
type Kind = (typeof QUARANTINE_KINDS)[number]

/** A journal has the topic '' and the partition -1. */
export interface QuarantineEntry extends TopicPartition {
  readonly directory: string
  /** Relative to `directory`, with a slash on every system. */
  readonly name: string
  readonly kind: Kind
  readonly modifiedMs: TimestampMs
  /** The files with records, in the order of their offsets. An entry that is itself a file has one, named ''. */
  readonly files: readonly { readonly name: string; readonly bytes: number }[]
}

const FORMS: readonly (readonly [Kind, RegExp])[] = [
  ['truncated', /^([\w.-]+)-(\d{1,9})\.cut\d{6,15}-stray$/],
  ['superseded', SUPERSEDED_LOG],
  ['replica', /^([\w.-]+)-(\d{1,9})\.[0-9a-f]{32}-stray$/],
  ['fragment', /^([\w.-]+)-(\d{1,9})\/\d{20}\.log[\w.]*\.set-aside$/],
  ['journal', /^[\w-]+(?:\.\w+)*\.set-aside$/]
]
const RECORD_FILE = /^\d{20}\.log(?:[\w.]*\.set-aside)?$/

export function parseEntryName(name: string): Pick<QuarantineEntry, 'kind' | 'topic' | 'partition'> | null {
  for (const [kind, form] of FORMS) {
    const match = form.exec(name)
    if (match) return { kind, topic: match[1] ?? '', partition: Number(match[2] ?? -1) }
  }
  return null
}

/** The number of whole logs among the entries. */
export async function countStrayLogs({ directory, parts }: Catalog): Promise<number> {
  const names = await parts.files.readdir(directory)
  return names.filter(name => name.endsWith('-stray') && parseEntryName(name)?.kind === 'replica').length
}

/** Returns the entries that the child `name` of the log directory is or contains. */
export async function entriesAt(catalog: Catalog, name: string): Promise<QuarantineEntry[]> {
  const {
    directory,
    parts: { files, truncatedRecords }
  } = catalog
  const parsed = parseEntryName(name)
  if (truncatedRecords.isUnfinished(name) || (parsed === null && parseDirectoryName(name)?.fate !== null)) return []
  const place = path.join(directory, name)
  const stat = await files.stat(place)
  if (stat === null) return []
  const children = stat.isDirectory ? (await files.readdir(place)).filter(each => RECORD_FILE.test(each)).sort() : null
  if (parsed === null)
    return (await Promise.all((children ?? []).map(each => entriesAt(catalog, `${name}/${each}`)))).flat()
  const isUncommitted = parsed.kind === 'truncated' && stat.isDirectory && isMarkedUncommitted(files, place)
  return [
    {
      ...parsed,
      directory,
      name,
      kind: isUncommitted ? 'uncommitted' : parsed.kind,
      modifiedMs: Math.floor(stat.modifiedMs),
      files: (children ?? ['']).map(each => ({ name: each, bytes: files.sizeOf(path.join(place, each)) ?? 0 }))
    }
  ]
}

export function readEntry(catalog: Catalog, name: string, file: string, position: number): Promise<Buffer> {
  if (position < 0 || (file !== '' && !RECORD_FILE.test(file)))
    throw new MoldauError('ERR_UNKNOWN_NAME', `${name} has no such records`)
  return readChunk(catalog.parts.files, path.join(pathOf(catalog, name), file), position)
}

/** Succeeds if the entry is gone already, so that a request can be repeated. */
export async function removeEntry(catalog: Catalog, name: string): Promise<void> {
  const { files, truncatedRecords, checkpoints } = catalog.parts
  const place = pathOf(catalog, name)
  if ((await files.stat(place))?.isDirectory) await files.removeDirectory(place)
  else await files.unlink(place)
  truncatedRecords.forget(name)
  catalog.supersededLogs.delete(name)
  // Otherwise a power failure could bring the alert back.
  await checkpoints.syncDirectory()
}

function pathOf({ directory, parts }: Catalog, name: string): string {
  if (parseEntryName(name) !== null && !parts.truncatedRecords.isUnfinished(name)) return path.join(directory, name)
  throw new MoldauError('ERR_UNKNOWN_NAME', `${name} is not quarantined data`)
}
