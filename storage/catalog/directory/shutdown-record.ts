// Takes the place of Kafka's clean-shutdown file if logs were closed without a checkpoint (log/state/closed-log.ts).
// Kafka and older releases would trust the unsynced files of these logs. They ignore this file, and so recover the logs.
// The file has a line of JSON, and a line with its CRC-32.
import path from 'node:path'
import { crc32 } from 'node:zlib'
import { type Files, writeSynced } from '../../files/files.ts'
import type { ClosedLog } from '../../log/state/closed-log.ts'

export const SHUTDOWN_RECORD = 'moldau-clean-shutdown'
const VERSION = 0

export interface ShutdownRecord {
  readonly brokerEpoch: number
  /** `CatalogFiles.generations`. Another program leaves this file in place, but rewrites the checkpoint files. */
  readonly generations: string
  readonly logs: readonly (readonly [name: string, log: ClosedLog])[]
}

/** The caller syncs the directory. */
export function writeShutdownRecord(files: Files, directory: string, record: ShutdownRecord): Promise<void> {
  const json = JSON.stringify({ version: VERSION, ...record })
  return writeSynced(files, path.join(directory, SHUTDOWN_RECORD), Buffer.from(`${json}\n${crc32(json)}\n`))
}

/** Returns null if the file is missing, damaged, outdated or of a later version. */
export async function readShutdownRecord(
  files: Files,
  directory: string,
  generations: string
): Promise<ShutdownRecord | null> {
  const bytes = await files.readFile(path.join(directory, SHUTDOWN_RECORD))
  const [json, crc] = bytes?.toString('utf8').split('\n') ?? []
  if (!json || crc !== String(crc32(json))) return null
  const record = JSON.parse(json) as ShutdownRecord & { readonly version: number }
  return record.version === VERSION && record.generations === generations ? record : null
}
