// Input that can be read several times, without holding all of it in memory.
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MoldauError } from '../../protocol/failure.ts'

export interface RepeatableInput {
  /** Each call starts again. */
  chunks(): AsyncIterable<Buffer>
  close(): Promise<void>
}

const CHUNK_BYTES = 64 * 1024
/** A small input needs no temporary file. */
const HELD_BYTES = 4 * 1024 * 1024

/** A source that is slower than this after its first BACKLOG.graceMs is writing its lines as they occur. */
const BACKLOG = { graceMs: 2000, bytesPerMs: 4000, bytesMax: 256 * 1024 * 1024 }

interface PositionalFile {
  read(memory: Buffer, offset: number, length: number, position: number): Promise<{ readonly bytesRead: number }>
  close(): Promise<void>
}

/** What is appended to the file later is not read, because it would be written without having been checked. */
export function repeatableFile(file: PositionalFile, size: number): RepeatableInput {
  return {
    async *chunks() {
      for (let position = 0; position < size; ) {
        const memory = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, size - position))
        const { bytesRead } = await file.read(memory, 0, memory.length, position)
        if (bytesRead === 0) throw new MoldauError('ERR_INVALID_RECORD', 'the file became shorter while it was read')
        position += bytesRead
        yield memory.subarray(0, bytesRead)
      }
    },
    close: () => file.close()
  }
}

/** Reads a pipe to its end. Without a writable directory for temporary files, all of it stays in memory. */
export async function spooled(chunks: AsyncIterable<Buffer>): Promise<RepeatableInput> {
  const held: Buffer[] = []
  let heldBytes = 0
  let file: FileHandle | null | undefined
  try {
    for await (const chunk of chunks) {
      if (file === undefined && heldBytes >= HELD_BYTES) file = await namelessFile()
      if (file) await file.writeFile(chunk).catch(failToSpool)
      else {
        held.push(chunk)
        heldBytes += chunk.length
      }
    }
  } catch (error) {
    await file?.close()
    throw error
  }
  const rest = file ? repeatableFile(file, (await file.stat()).size) : null
  return {
    async *chunks() {
      yield* held
      yield* rest?.chunks() ?? []
    },
    close: async () => await rest?.close()
  }
}

/** Divides a pipe that may never end into what its source has ready, which is all of an ordinary export, and the rest.
 *  A failure of the pipe belongs to the rest. */
export async function withBacklog(
  chunks: AsyncIterable<Buffer>,
  { graceMs, bytesPerMs, bytesMax } = BACKLOG
): Promise<{ readonly backlog: RepeatableInput; readonly rest: AsyncIterable<Buffer> }> {
  const iterator = chunks[Symbol.asyncIterator]()
  const startMs = performance.now()
  let next = iterator.next()
  async function* ready(): AsyncGenerator<Buffer> {
    for (let bytes = 0; ; next = iterator.next()) {
      const leftMs = bytes >= bytesMax ? 0 : startMs + graceMs + bytes / bytesPerMs - performance.now()
      const result = await within(next, leftMs)
      if (result === null || result.done || leftMs <= 0) return
      bytes += result.value.length
      yield result.value
    }
  }
  async function* rest(): AsyncGenerator<Buffer> {
    for (let result = await next; !result.done; result = await iterator.next()) yield result.value
  }
  return { backlog: await spooled(ready()), rest: rest() }
}

/** Null after that time, or if the promise is rejected. */
function within<T>(promise: Promise<T>, ms: number): Promise<T | null> {
  return new Promise(resolve => {
    const timer = setTimeout(resolve, Math.max(0, ms), null)
    void promise.then(resolve, () => resolve(null)).finally(() => clearTimeout(timer))
  })
}

/** The name is removed at once, so that the system frees the space however the process ends. */
async function namelessFile(): Promise<FileHandle | null> {
  const path = join(tmpdir(), `moldau-input-${randomUUID()}`)
  const file = await open(path, 'wx+', 0o600).catch(() => null)
  if (file !== null) await unlink(path).catch(failToSpool)
  return file
}

function failToSpool(cause: NodeJS.ErrnoException): never {
  const message = `the input cannot be stored in ${tmpdir()} (${cause.code}); give a file with --file`
  throw new MoldauError('ERR_TOO_LARGE', message, { cause })
}
