// moldau dump: prints the records or batches of segment files, without a broker. It only reads.
import { closeSync, fstatSync, openSync, readdirSync, readSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import type { Command } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import { BATCH_HEADER_BYTES, MAGIC, magic, sizeInBytes } from '../../../protocol/records/batch.ts'
import { isBadBatch } from '../../../protocol/records/records.ts'
import type { TopicPartition } from '../../../protocol/types.ts'
import { unreadableFile } from '../../operations/input-file.ts'
import { batchLine, recordLines } from '../../operations/records/segment-dump.ts'
import { Output } from '../base/output.ts'
import { note, printableJson } from '../base/print.ts'

const HELP = `
Prints one JSON line for each record, as 'moldau consume -o json' does, also for
aborted transactions. Transaction markers, the metadata log, its snapshots
and the internal topics are decoded. Every checksum is verified; corruption is
reported with its position, and the exit code is then 1.

Examples:
  moldau dump data/orders-0
  moldau dump data/orders-0/00000000000000000000.log --batches`

/** The files of a partition that do not consist of batches. */
const OTHER_FILES = /\.(index|timeindex|txnindex|snapshot|metadata|properties)$|-checkpoint$|^quorum-state$/

export function define(command: Command): void {
  command
    .argument('<PATH...>', 'a segment file, or the directory of a partition')
    .option('--batches', 'print the header of each batch instead of its records')
    .addHelpText('after', HELP)
    .action(dump)
}

async function dump(paths: readonly string[], { batches = false }: { batches?: boolean }): Promise<void> {
  const files = paths.flatMap(segmentsAt)
  const output = new Output()
  const never = new AbortController().signal
  for (const file of files) {
    const at = partitionOfFile(file)
    const damaged = (position: number, what: string): void => {
      note(`moldau: ${file}, position ${position}: ${what}`)
      process.exitCode = 1
    }
    for (const { bytes, position } of batchesIn(file, damaged)) {
      let lines: readonly string[] = []
      try {
        lines = batches ? [batchLine(bytes, position)] : recordLines(bytes, at)
      } catch (error) {
        if (!isBadBatch(error)) throw error
        damaged(position, `skipped a batch of ${bytes.length} bytes: ${(error as Error).message}`)
      }
      const isFull = output.add(lines.map(line => Buffer.from(`${printableJson(line)}\n`)))
      if (isFull && !(await output.flush(never))) return
    }
  }
  await output.flush(never)
}

function segmentsAt(path: string): readonly string[] {
  const names = readable(path, () => (statSync(path).isDirectory() ? readdirSync(path) : null))
  if (names === null && !OTHER_FILES.test(basename(path))) return [path]
  const segments = (names ?? []).filter(name => /^\d{20}\.log$/.test(name)).sort()
  if (segments.length > 0) return segments.map(name => join(path, name))
  const advice = 'name a file that ends with .log, or the directory of a partition, such as data/orders-0'
  throw new MoldauError('ERR_USAGE', `${path} ${names === null ? 'is not a segment' : 'has no segments'}; ${advice}`)
}

function readable<T>(path: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw unreadableFile(path, 'cannot read', error, 'ERR_USAGE')
  }
}

/** The name of a directory that was quarantined or deleted has an id and a suffix after the partition. */
function partitionOfFile(file: string): TopicPartition {
  const name = basename(dirname(resolve(file)))
  const [, topic = name, partition = '0'] = /^(.+)-(\d+)(?:\.[\w-]+-(?:stray|delete|future))?$/.exec(name) ?? []
  return { topic, partition: Number(partition) }
}

/** Stops at the first bytes that cannot begin a batch, because the position of the next batch is then unknown. */
function* batchesIn(
  file: string,
  damaged: (position: number, what: string) => void
): Generator<{ bytes: Buffer; position: number }> {
  const fd = readable(file, () => openSync(file, 'r'))
  try {
    const { size } = fstatSync(fd)
    const read = (position: number, length: number): Buffer => {
      const buffer = Buffer.allocUnsafe(length)
      const got = readable(file, () => readSync(fd, buffer, 0, length, position))
      return buffer.subarray(0, got)
    }
    for (let position = 0; position < size;) {
      const header = read(position, BATCH_HEADER_BYTES)
      const length = header.length === BATCH_HEADER_BYTES && magic(header, 0) === MAGIC ? sizeInBytes(header, 0) : 0
      if (length < BATCH_HEADER_BYTES || length > size - position) {
        const isZero = (from: number): boolean => read(from, Math.min(size - from, 1 << 20)).every(byte => byte === 0)
        let from = position
        while (from < size && isZero(from)) from += 1 << 20
        // A preallocated segment ends with zeros.
        if (from < size) damaged(position, `the last ${size - position} bytes do not begin with a complete batch`)
        return
      }
      yield { bytes: read(position, length), position }
      position += length
    }
  } finally {
    closeSync(fd)
  }
}
