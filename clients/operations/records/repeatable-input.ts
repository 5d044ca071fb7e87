// Input that can be read several times, without holding all of it in memory.
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'

export interface RepeatableInput {
  /** Each call starts again. */
  chunks(): AsyncIterable<Buffer>
  close(): Promise<void>
}

const CHUNK_BYTES = 64 * 1024
/** A small input needs no temporary file. */
const HELD_BYTES = 4 * 1024 * 1024

interface PositionalFile {
  read(memory: Buffer, offset: number, length: number, position: number): Promise<{ readonly bytesRead: number }>
  close(): Promise<void>
}

/** What is appended to the file later is not read, because it would be written without having been checked. */
export function repeatableFile(file: PositionalFile, size: number): RepeatableInput {
  return {
    async *chunks() {
      for (let position = 0; position < size;) {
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

/** Stores a pipe. Without a writable directory for temporary files, all of it stays in memory. */
export class Spool implements RepeatableInput {
  readonly #held: Buffer[] = []
  #heldBytes = 0
  #file: FileHandle | null | undefined
  #fileBytes = 0
  /** Every reading ends with it, because a chunk is missing. */
  #failure: unknown = null

  /** Yields each chunk when it is stored. */
  async *storing(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      await this.#add(chunk).catch(error => {
        this.#failure = error
        throw error
      })
      yield chunk
    }
  }

  async *chunks(): AsyncGenerator<Buffer> {
    yield* this.#held
    if (this.#file) yield* repeatableFile(this.#file, this.#fileBytes).chunks()
    if (this.#failure !== null) throw this.#failure
  }

  readonly close = async (): Promise<void> => await this.#file?.close()

  async #add(chunk: Buffer): Promise<void> {
    if (this.#file === undefined && this.#heldBytes >= HELD_BYTES) this.#file = await namelessFile()
    if (this.#file) {
      await this.#file.writeFile(chunk).catch(failToSpool)
      this.#fileBytes += chunk.length
    } else {
      this.#held.push(chunk)
      this.#heldBytes += chunk.length
    }
  }
}

/** Reads a pipe to its end. */
export async function spooled(chunks: AsyncIterable<Buffer>): Promise<RepeatableInput> {
  const spool = new Spool()
  try {
    for await (const _ of spool.storing(chunks));
  } catch (error) {
    await spool.close()
    throw error
  }
  return spool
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
