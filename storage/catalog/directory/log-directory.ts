// Creates, locks and identifies a log directory, and refuses one that belongs to another node or cluster. All checks
// are made before any partition is opened, and each refusal is a MoldauError with a one-line message. If several nodes
// form a cluster, a new directory is formatted only when the cluster id is known.

import path from 'node:path'
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { type FailureCode, ignoreFailure, isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import type { Files } from '../../files/files.ts'
import {
  CLEAN_SHUTDOWN,
  formatCleanShutdown,
  formatMetaProperties,
  META_PROPERTIES,
  type MetaProperties,
  parseCleanShutdown,
  parseMetaProperties
} from './checkpoints.ts'
import { LOCK_DIRECTORY, parseDirectoryName, takeStock } from './partition-names.ts'
import type { KeyStore, OpenKeyStore } from './snapshot-cache.ts'

/** The first records of a new cluster: a snapshot of the metadata up to offset 0 (KIP-1170). */
export const BOOTSTRAP_SNAPSHOT = `${METADATA_TOPIC}-0/${'0'.repeat(20)}-${'0'.repeat(10)}.checkpoint`
/** The file in which Kafka up to 4.3 stores the first records of a new cluster. */
export const BOOTSTRAP_CHECKPOINT = 'bootstrap.checkpoint'
/** Kafka treats every directory in a log directory as a partition, and refuses to start if a name is not a valid
 *  partition name. So moldau's own directory is inside the directory of the metadata partition. */
export const STATE_DIRECTORY = path.join(`${METADATA_TOPIC}-0`, 'moldau-state')
export const LOCK_FILE = '.lock'
/** The file that holds the directory id until meta.properties is written. */
const PENDING_ID = 'moldau-directory-id'

export interface LogDirectoryOptions {
  readonly files: Files
  readonly directory: string
  readonly nodeId: BrokerId
  /** The configured cluster id; null: use the id in the directory, or generate one for an empty directory. */
  readonly clusterId: string | null
  /** True if the cluster has several nodes. In that case a new directory is formatted only when the cluster id is
   *  known. */
  readonly isOneOfSeveral?: boolean
  /** True if the metadata log is in another directory. */
  readonly isWithoutMetadata?: boolean
  readonly random: { uuid(): Uuid }
  readonly clock: { nowMs(): number }
  /** Opens the snapshot cache. This also locks the directory. */
  readonly openKeyStore: OpenKeyStore
  /** Content of the first metadata snapshot of a new directory. */
  readonly bootstrapCheckpoint: () => Uint8Array
}

export interface LogDirectory {
  readonly path: string
  /** Null until the cluster id is known. */
  readonly meta: MetaProperties | null
  readonly directoryId: Uuid
  /** True if the directory had no meta.properties when it was opened. */
  readonly isNew: boolean
  /** Closing the store releases the lock on the directory. */
  readonly store: KeyStore
  /** Durably records the cluster id. Rejects with ERR_WRONG_DIRECTORY if the directory belongs to another cluster. */
  adopt(clusterId: Uuid): Promise<void>
}

/** Locks the directory and checks its owner. A missing or empty directory is created and formatted. */
export async function openLogDirectory(o: LogDirectoryOptions): Promise<LogDirectory> {
  const directory = path.resolve(o.directory)
  const store = await lock(o, directory)
  try {
    const found = await readMeta(o.files, directory)
    const isOneOfSeveral = o.isOneOfSeveral === true
    if (found === null) await refuseForeignContent(o.files, directory, isOneOfSeveral)
    else refuseForeignOwner(o, directory, found)
    const isNew = found === null
    if (isNew && isOneOfSeveral) return pending(o, directory, await pendingId(o, directory), store)
    const meta = found?.directoryId ? found : await format(o, directory, { found, directoryId: o.random.uuid() })
    return opened({ path: directory, meta, directoryId: meta.directoryId as Uuid, isNew, store })
  } catch (error) {
    await store.close()
    throw explained(error, directory)
  }
}

function opened(home: Omit<LogDirectory, 'adopt'> & { readonly meta: MetaProperties }): LogDirectory {
  return { ...home, adopt: async clusterId => refuseOtherCluster(home.path, home.meta.clusterId, clusterId) }
}

/** Returns the id of a directory that cannot be formatted yet, and stores the id at once if it is new. The id must
 *  survive a restart, because it is part of the name of the file that records failed syncs (suspects.ts). */
export async function pendingId(o: Pick<LogDirectoryOptions, 'files' | 'random'>, directory: string): Promise<Uuid> {
  const file = path.join(directory, PENDING_ID)
  const text = (await o.files.readFile(file))?.toString('utf8') ?? ''
  if (/^[\w-]{22}$/.test(text)) return text
  const directoryId = o.random.uuid()
  await o.files.writeFileAtomically(file, Buffer.from(directoryId))
  return directoryId
}

function pending(o: LogDirectoryOptions, directory: string, directoryId: Uuid, store: KeyStore): LogDirectory {
  let meta: MetaProperties | null = null
  return {
    path: directory,
    get meta() {
      return meta
    },
    directoryId,
    isNew: true,
    store,
    async adopt(clusterId) {
      refuseOtherCluster(directory, meta?.clusterId ?? o.clusterId ?? clusterId, clusterId)
      if (meta !== null) return
      const made = await format({ ...o, clusterId }, directory, { found: null, directoryId })
      await o.files.unlink(path.join(directory, PENDING_ID))
      meta = made
    }
  }
}

/** Formats a directory before its first start, like Kafka's Formatter.java: writes meta.properties and the first
 *  metadata snapshot, and nothing else. Returns false if the directory is already formatted for this node and
 *  cluster. */
export async function formatAhead(
  o: Omit<LogDirectoryOptions, 'openKeyStore' | 'clusterId'> & {
    readonly clusterId: Uuid
    readonly directoryId?: Uuid | undefined
  }
): Promise<boolean> {
  const directory = path.resolve(o.directory)
  try {
    const stat = await o.files.stat(directory)
    if (stat !== null && !stat.isDirectory)
      throw new DirectoryRefusal('ERR_STORAGE', directory, 'it is a file, not a directory')
    await o.files.mkdir(directory, 'private')
    await (stat === null ? o.files.syncDirectory(path.dirname(directory)) : syncParentIfUnformatted(o.files, directory))
    const found = await readMeta(o.files, directory)
    if (found === null) await refuseForeignContent(o.files, directory, false)
    else refuseForeignOwner(o, directory, found)
    if (found?.directoryId) return false
    const chosenId = o.isWithoutMetadata ? undefined : o.directoryId
    await format(o, directory, { found, directoryId: chosenId ?? o.random.uuid() })
    return true
  } catch (error) {
    throw explained(error, directory)
  }
}

/** Returns null if there is no clean-shutdown file. */
export async function readCleanShutdown(files: Files, directory: string): Promise<{ brokerEpoch: number } | null> {
  const bytes = await files.readFile(path.join(directory, CLEAN_SHUTDOWN))
  return bytes === null ? null : { brokerEpoch: parseCleanShutdown(bytes.toString('utf8')) }
}

/** Writes the clean-shutdown file. Called after all other files are written. */
export function markCleanShutdown(files: Files, directory: string, brokerEpoch: number): Promise<void> {
  return files.writeFileAtomically(path.join(directory, CLEAN_SHUTDOWN), Buffer.from(formatCleanShutdown(brokerEpoch)))
}

async function lock(o: LogDirectoryOptions, directory: string): Promise<KeyStore> {
  try {
    const stat = await o.files.stat(directory)
    if (stat !== null && !stat.isDirectory)
      throw new DirectoryRefusal('ERR_STORAGE', directory, 'it is a file, not a directory')
    const state = path.join(directory, o.isWithoutMetadata ? LOCK_DIRECTORY : STATE_DIRECTORY)
    if (stat === null) await o.files.mkdir(directory, 'private')
    await o.files.mkdir(state)
    // The store is opened while the directory is still being synced. That is safe, because the store is only a cache.
    const named =
      stat === null ? o.files.syncDirectory(path.dirname(directory)) : syncParentIfUnformatted(o.files, directory)
    const synced = Promise.all([named, o.files.syncDirectory(directory)])
    const [store, durable] = await Promise.allSettled([o.openKeyStore(state, path.join(directory, LOCK_FILE)), synced])
    if (store.status === 'rejected') throw store.reason
    if (durable.status === 'fulfilled')
      return o.isWithoutMetadata ? removedAtClose(store.value, o.files, state) : store.value
    await store.value.close()
    throw durable.reason
  } catch (error) {
    throw explained(error, directory)
  }
}

/** An interrupted process may have created the directory without syncing its parent. If somebody else has created it,
 *  the parent need not be readable. */
async function syncParentIfUnformatted(files: Files, directory: string): Promise<void> {
  if (files.sizeOf(path.join(directory, META_PROPERTIES)) !== null) return
  await files.syncDirectory(path.dirname(directory)).catch(ignoreFailure)
}

function removedAtClose(store: KeyStore, files: Files, directory: string): KeyStore {
  // Ignore errors: on a failed disk the lock directory is left behind, which is harmless.
  const remove = (): Promise<void> => files.removeDirectory(directory).catch(() => {})
  // Unix removes the directory under the lock, because it could otherwise remove that of the next process. Windows
  // deletes no file that a store has open, neither this one nor the next.
  const close = (): Promise<void> =>
    process.platform === 'win32' ? store.close().then(remove) : remove().then(() => store.close())
  return { ...store, close }
}

/** True if the directory holds no log yet, at most the files that formatting writes. `names` are the directory's
 *  entries. */
export async function holdsNoLog(files: Files, directory: string, names: readonly string[]): Promise<boolean> {
  const [first, second] = takeStock(names).partitions
  if (first === undefined) return true
  if (second !== undefined || parseDirectoryName(first)?.topic !== METADATA_TOPIC) return false
  return !(await files.readdir(path.join(directory, first))).some(name => name.endsWith('.log'))
}

export async function readMeta(files: Files, directory: string): Promise<MetaProperties | null> {
  const file = path.join(directory, META_PROPERTIES)
  const bytes = await files.readFile(file)
  return bytes === null ? null : parseMetaProperties(bytes.toString('utf8'), file)
}

/** Refuses a directory that has partitions but no meta.properties. The path may be wrong, or the file was lost. */
async function refuseForeignContent(files: Files, directory: string, mayHoldMetadata: boolean): Promise<void> {
  const names = await files.readdir(directory)
  for (const name of names) {
    const partition = parseDirectoryName(name)
    if (partition === null || name === LOCK_DIRECTORY) continue
    // The node has taken its logs out of service, and waits for its cluster id (../superseded.ts).
    if (partition.fate !== null && names.includes(PENDING_ID)) continue
    const isMetadata = partition.topic === METADATA_TOPIC
    if (isMetadata && mayHoldMetadata) continue
    const inside = await files.readdir(path.join(directory, name))
    // These files are left behind if formatting was interrupted before it wrote meta.properties.
    const isOwn = (each: string): boolean =>
      each === path.basename(STATE_DIRECTORY) || each.startsWith(path.basename(BOOTSTRAP_SNAPSHOT))
    if (isMetadata && inside.every(isOwn)) continue
    throw new DirectoryRefusal(
      'ERR_WRONG_DIRECTORY',
      directory,
      `it holds ${name} but no ${META_PROPERTIES}, so the owner of these records is unknown`
    )
  }
}

export type Owner = Pick<LogDirectoryOptions, 'nodeId' | 'clusterId'>

export function refuseForeignOwner(o: Owner, directory: string, found: MetaProperties): void {
  if (found.nodeId !== o.nodeId) {
    throw new DirectoryRefusal(
      'ERR_WRONG_DIRECTORY',
      directory,
      `it belongs to node ${found.nodeId}, this is node ${o.nodeId} (node.id)`
    )
  }
  refuseOtherCluster(directory, found.clusterId, o.clusterId ?? found.clusterId)
}

function refuseOtherCluster(directory: string, own: string, other: string): void {
  if (own === other) return
  throw new DirectoryRefusal('ERR_WRONG_DIRECTORY', directory, `it belongs to cluster ${own}, this is cluster ${other}`)
}

/** Writes meta.properties last, so that the file's existence proves that formatting is complete. If the directory was
 *  written by Kafka before 3.7, only the missing directory id is added. */
async function format(
  o: Omit<LogDirectoryOptions, 'openKeyStore'>,
  directory: string,
  { found, directoryId }: { readonly found: MetaProperties | null; readonly directoryId: Uuid }
): Promise<MetaProperties> {
  const meta: MetaProperties = found
    ? { ...found, directoryId }
    : { version: 1, nodeId: o.nodeId, clusterId: o.clusterId ?? o.random.uuid(), directoryId, others: new Map() }
  if (found === null && !o.isWithoutMetadata) {
    const snapshot = path.join(directory, BOOTSTRAP_SNAPSHOT)
    await o.files.mkdir(path.dirname(snapshot))
    await o.files.writeFileAtomically(snapshot, o.bootstrapCheckpoint())
  }
  const text = formatMetaProperties(meta, new Date(o.clock.nowMs()))
  await o.files.writeFileAtomically(path.join(directory, META_PROPERTIES), Buffer.from(text))
  return meta
}

const REASONS: Record<string, string> = {
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'the file system is read-only',
  ENOTDIR: 'a part of the path is a file',
  EEXIST: 'a part of the path is a file',
  ELOOP: 'too many symbolic links',
  ENOSPC: 'no space left on the disk',
  EDQUOT: 'the disk quota is used up',
  EIO: 'the disk reports an error'
}

/** Prefixes the system's error message with the log directory and a reason in plain words. */
export function explained(error: unknown, directory: string): unknown {
  if (!isFailure(error) || error instanceof DirectoryRefusal) return error
  const reason = REASONS[(error.cause as { code?: string } | undefined)?.code ?? '']
  const why = reason ? `${reason} (${error.message})` : error.message
  return new DirectoryRefusal(error.code, directory, why, { cause: error.cause ?? error })
}

/** A failure whose message names its log directory. */
class DirectoryRefusal extends MoldauError {
  constructor(code: FailureCode, directory: string, why: string, options?: { cause: unknown }) {
    super(code, `log directory ${directory}: ${why}`, options)
  }
}
