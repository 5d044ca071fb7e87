// The documents in backup/. Each is a version of a series: the cluster's metadata, the sign of life, or the groups of one
// partition of __consumer_offsets. The name orders the versions and has a digest of the content, so one listing tells
// which version is the newest, and whether a new one would differ from it.
import { createHash } from 'node:crypto'
import { isFailure } from '../../../../protocol/failure.ts'
import type { TimestampMs } from '../../../../protocol/types.ts'
import { encodeDocument, readDocument } from '../../../../storage/remote/documents.ts'
import { BACKUP_FOLDER } from '../../../../storage/remote/keys.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { entriesIn } from './folders.ts'

/** The second version serves if the newest is damaged. */
export const VERSIONS_KEPT = 2

export interface Version {
  /** Begins with the kind of the document. */
  readonly series: string
  /** Puts the versions of a former writer before those of its successor, whenever they arrive. */
  readonly epoch: number
  readonly sequence: number
  /** The content has every change from before this time. */
  readonly takenMs: TimestampMs
  readonly digest: string
}

export interface Draft {
  readonly series: string
  readonly digest: string
  readonly pieces: readonly Buffer[]
}

/** By series, the newest first. */
export type Versions = ReadonlyMap<string, readonly Version[]>

const READ_ATTEMPTS = 4
const NAME = /^(.+)\.(\d+)-(\d+)-(\d+)-([0-9a-f]{16})$/

export function versionKey({ series, epoch, sequence, takenMs, digest }: Version): string {
  return `${BACKUP_FOLDER}${series}.${epoch}-${sequence}-${takenMs}-${digest}`
}

function kindOf(series: string): string {
  return series.split('.')[0]!
}

export function draftOf(series: string, content: unknown): Draft {
  const pieces = encodeDocument(kindOf(series), content)
  const hash = createHash('sha256')
  for (const piece of pieces) hash.update(piece)
  return { series, pieces, digest: hash.digest('hex').slice(0, 16) }
}

export async function listVersions(store: ObjectStore): Promise<Versions> {
  const all = new Map<string, Version[]>()
  for (const { name } of await entriesIn(store, BACKUP_FOLDER)) {
    const [, series, epoch, sequence, takenMs, digest = ''] = NAME.exec(name) ?? []
    if (series === undefined) continue
    const version = { series, epoch: Number(epoch), sequence: Number(sequence), takenMs: Number(takenMs), digest }
    all.set(series, [...(all.get(series) ?? []), version])
  }
  for (const versions of all.values())
    versions.sort((a, b) => b.epoch - a.epoch || b.sequence - a.sequence || b.takenMs - a.takenMs)
  return all
}

/** Writes the next version of a series. Returns the keys of the versions that are not needed any more. */
export async function writeVersion(
  store: ObjectStore,
  { series, digest, pieces }: Draft,
  { epoch, takenMs }: Pick<Version, 'epoch' | 'takenMs'>,
  versions: Versions
): Promise<string[]> {
  const earlier = (versions.get(series) ?? []).filter(each => each.epoch <= epoch)
  const sequence = (earlier[0]?.sequence ?? 0) + 1
  await store.put(versionKey({ series, epoch, sequence, takenMs: Math.floor(takenMs), digest }), pieces)
  return earlier.slice(VERSIONS_KEPT - 1).map(versionKey)
}

export interface Newest<T> {
  /** Null if no version can be read. */
  readonly found: { readonly version: Version; readonly content: T } | null
  /** Why the newer versions cannot be read. */
  readonly damages: readonly string[]
}

/** For a reader beside a running cluster, which may have replaced the versions since they were listed. */
export async function readCurrent<T>(store: ObjectStore, listed: Versions, series: string): Promise<Newest<T>> {
  for (let versions = listed.get(series), attempt = 1; ; attempt++) {
    const newest = await readNewest<T>(store, versions)
    if (newest.damages.length === 0 || attempt === READ_ATTEMPTS) return newest
    versions = (await listVersions(store)).get(series)
  }
}

export async function readNewest<T>(store: ObjectStore, versions: readonly Version[] = []): Promise<Newest<T>> {
  const damages: string[] = []
  for (const version of versions) {
    try {
      const content = await readDocument<T>(store, versionKey(version), kindOf(version.series))
      return { found: { version, content }, damages }
    } catch (error) {
      if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
      damages.push(error.message)
    }
  }
  return { found: null, damages }
}
